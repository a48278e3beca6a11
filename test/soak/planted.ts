/** Bugs that can be planted in the agents to test the soak: `npm run soak -- --plant followerReads`. Only the bundled program of the agents has the bug, not the source. */
import type { Change } from "../../tools/planted/planting.mjs";

export interface PlantedBug extends Change {
  /** What the agents do wrong. */
  readonly bug: string;
}

export const plantedBugs: Readonly<Record<string, PlantedBug>> = {
  followerReads: {
    bug: "a follower answers reads from what it has",
    file: "src/log/reads.ts",
    text: `  if (role.kind === "follower") return { kind: "ticket", ticket: queueAtFollower(state, role) };`,
    becomes: `  if (role.kind === "follower") {
    const ticket = state.newTicket();
    state.confirmedReads.push({ ticket, index: state.delivery.applied });
    releaseReads(state);
    return { kind: "ticket", ticket };
  }`,
  },
  noSync: {
    bug: "what is written counts as durable",
    file: "src/journal/journal.ts",
    text: "    active.file.sync((error) => this.#onSynced(runs, withDirectory, error));",
    becomes: "    setTimeout(() => this.#onSynced(runs, withDirectory, undefined), 0);",
  },
};
