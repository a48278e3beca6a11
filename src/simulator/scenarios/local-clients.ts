/** One client per agent, without failover: for stories that show both sides of a partition. */
import { decodeJson, type Json } from "../../core/json.ts";
import { decodeText } from "../../core/text.ts";
import { callBytes } from "../../state/calls.ts";
import { mapQuestions, mapReplyCodec } from "../../state/map-questions.ts";
import type { MotionState } from "../../state/motions.ts";
import type { Explanation } from "../../state/statements.ts";
import type { SimulatedAgent } from "../agents/agent.ts";
import type { SimulatedClient } from "../clients/client.ts";
import { about, statement } from "../holders/certificates.ts";
import { majorityMotion } from "../holders/vote-use.ts";
import type { Stage } from "../stage.ts";
import { type HeldValue, ShownValues } from "./story-run.ts";
import { majority } from "../../core/quorum.ts";

export class LocalClients {
  readonly #clients: readonly SimulatedClient[];
  readonly #shown: ShownValues<SimulatedAgent>;
  #statements = 0;

  /** `clients`: one for each agent, in their order. */
  constructor(stage: Stage, clients: readonly SimulatedClient[]) {
    this.#clients = clients;
    this.#shown = new ShownValues(stage.events, stage.trace, stage.agents);
  }

  put(agent: SimulatedAgent, key: string, value: string): void {
    const settled = this.#shown.asked(agent, key, value, (each) => valueAt(each, key));
    this.#clients[agent.index]!.run({ input: { kind: "put", key, value: JSON.stringify(value) }, settled });
  }

  /** Casts a ballot in a majority vote among these clients. */
  cast(agent: SimulatedAgent, choice: "yes" | "no"): void {
    const [name, count] = ["vote", this.#clients.length];
    const voters = this.#clients.map((client) => client.name);
    const told = this.#shown.asked(agent, name, choice, (each) => {
      const motion = reply<MotionState | null>(each, "motions", callBytes("get", { name }));
      if (!motion) return undefined;
      const { outcome, missing } = motion;
      return {
        value:
          outcome === undefined
            ? `${count - missing.length} sealed`
            : outcome.kind === "chosen"
              ? outcome.choice
              : "undecided",
        index: each.applied,
      };
    });
    this.#call(agent, "motions", "open", { name, ...majorityMotion(voters, "Go?", 600_000) });
    this.#call(agent, "motions", "cast", { name, ballot: { choice } }, told);
  }

  /** Signs a statement on a release, which a majority of these clients has to affirm. */
  attest(agent: SimulatedAgent, verdict: "affirm" | "deny"): void {
    const names = this.#clients.map(({ name }) => name);
    const [by, atLeast] = [names[agent.index]!, majority(names.length)];
    const question = callBytes("explain", {
      name: about.says,
      sha256: about.subject.sha256,
      policy: { atLeast, of: names },
    });
    const told = this.#shown.asked(agent, "release", verdict, (each) => {
      const { needed = atLeast } = reply<Explanation>(each, "statements", question) ?? {};
      return { value: needed === 0 ? "certified" : `${atLeast - needed} of ${atLeast}`, index: each.applied };
    });
    const signed = statement(by, verdict, ++this.#statements);
    this.#call(agent, "statements", "attest", { name: about.says, signed }, told);
  }

  #call(agent: SimulatedAgent, machine: string, call: string, argument: Json, settled?: () => void): void {
    this.#clients[agent.index]!.run({
      input: { kind: "machine", machine, command: callBytes(call, argument) },
      settled,
    });
  }
}

export function valueAt(agent: SimulatedAgent, key: string): HeldValue | undefined {
  const bytes = agent.queryLocally("map", mapQuestions.get(key));
  const found = bytes && mapReplyCodec.decode(bytes);
  return (
    found &&
    (found.kind === "found" ? { value: valueText(found.value), index: found.version } : { value: undefined })
  );
}

/** The text of a value in the map, which is JSON. */
export function valueText(value: Uint8Array | undefined): string | undefined {
  return value && String(JSON.parse(decodeText(value)));
}

function reply<Reply>(agent: SimulatedAgent, machine: string, question: Uint8Array): Reply | undefined {
  const bytes = agent.queryLocally(machine, question);
  return bytes && (decodeJson(bytes) as Reply);
}
