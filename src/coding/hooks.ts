/** Answers the hooks of coding agents: refuses an edit in another session's area, and takes the files that a session edits. */
import { randomUUID } from "node:crypto";
import { dirname, resolve } from "node:path";

import { withParents } from "../client/project.ts";
import { type AreaFace, reserveArea } from "../faces/leases/area-face.ts";
import { checkRead } from "../faces/options.ts";
import type { TableClient } from "../faces/table-client.ts";
import { holderLine } from "../faces/who.ts";
import { oneLine } from "../platform/one-line.ts";
import { anyOverlap } from "../state/area-names.ts";
import type { AreaAnswer, AreaHolder } from "../state/areas.ts";
import { type AreaEdit, ChangeWatch } from "./change-watch.ts";
import {
  earlierInOtherWorktrees,
  edited,
  editing,
  editMs,
  endCleanEdits,
  inOtherWorktrees,
  surplusEdits,
  Sweep,
} from "./edits.ts";
import { editedFiles, type HookEvent, notesFor, refusal } from "./hook-event.ts";
import { nameLeases, takeName } from "./session-name.ts";
import { Worktree } from "./worktree.ts";
import { shellTools } from "./tool-names.ts";

/** TTL of a session's name, from its last hook. Longer than that of its edits, so that the next session does not inherit them. */
const nameMs = 3_600_000;
/** Maximum number of files held for one tool call. The others are only checked. */
const filesMax = 100;
const filesShownMax = 10;
/** Maximum number of worktrees, and of sessions, that we remember. */
const rememberedMax = 100;
const serverEnded =
  "Quorate's tools were restarted or idle. Any area, lock or task that you took before that has ended, and others may have it now. Call who before you go on.";

export interface HookCall {
  readonly event: HookEvent;
  readonly kind: string;
  readonly pid: number | undefined;
  /** Also refuse a file that another session has in another worktree. */
  readonly isStrict: boolean;
  /** Access to the areas as the client of this name. */
  readonly areasAs: (name: string) => { readonly face: AreaFace; readonly table: TableClient<AreaHolder> };
}

export class Hooks {
  /** By worktree root. Kept only in memory: after a restart, the first look has nothing to compare with. */
  readonly #watches = new Map<string, ChangeWatch>();
  /** By main worktree. */
  readonly #sweeps = new Map<string, Sweep>();
  /** Where each session works, by its id. */
  readonly #trees = new Map<string, Worktree>();
  /** The token of each session's MCP server at its last hook, by id and process. */
  readonly #servers = new Map<string, number | undefined>();

  async answer(call: HookCall): Promise<object> {
    const { event, kind, pid } = call;
    let holders: readonly AreaHolder[] = [];
    const { name, held: token } = await takeName(
      { kind, id: event.session_id, side: "hooks", pid },
      {
        list: async () => (holders = await call.areasAs(kind).face.list()),
        take: async (key, area, intent) => {
          const answer = await reserveArea(call.areasAs(key).face, area, {
            intent,
            ttlMs: nameMs,
            // A renewal keeps the first intent, so each process has its own claim.
            claim: `${key} ${area} ${pid}`,
          });
          return answer.kind === "held" ? answer.token : undefined;
        },
      },
    );
    const watch = this.#watchOf(event);
    // The last session with this name may have been killed.
    if (event.source === "startup") watch.leave(name);
    const { main } = watch.tree;
    const sweep = remember(this.#sweeps, main, this.#sweeps.get(main) ?? new Sweep());
    const session = new HookSession(name, call, watch, this.#watches, sweep);
    const servers = nameLeases(holders, name, "server").map((lease) => lease.token);
    if (this.#hasLostServer(call, servers)) watch.tell(serverEnded, name);
    switch (event.hook_event_name) {
      case "PreToolUse":
        return session.beforeTool();
      case "PostToolUse":
      case "PostToolUseFailure":
      case "SessionStart":
        return session.afterTool();
      case "SessionEnd":
        // After these, the session continues under another id.
        if (pid !== undefined && ["clear", "resume"].includes(event.reason ?? ""))
          return session.betweenTurns();
        return session.end(token);
      case "UserPromptSubmit":
        await session.betweenTurns();
        return notesFor(event, watch.takeNotes(name));
      default:
        return session.betweenTurns();
    }
  }

  /**
   * Whether the session's MCP server has restarted or gone idle. The hook must tell the model: a new server does not know what the last one
   * held, and an idle one can say so only at the next tool call.
   */
  #hasLostServer({ event, pid }: HookCall, tokens: readonly number[]): boolean {
    const key = `${event.session_id} ${pid}`;
    const last = this.#servers.get(key);
    remember(this.#servers, key, tokens[0]);
    if (last !== undefined) return !tokens.includes(last);
    // Claude Code forks a session to move it to the background, in a new process. A fork within its process keeps the server.
    return event.source === "resume" || (event.source === "fork" && tokens.length === 0);
  }

  #watchOf({ session_id: id, cwd }: HookEvent): ChangeWatch {
    const [here, last] = [new Worktree(cwd), this.#trees.get(id)];
    // After a `cd` into another repository within its project, a session must name files as before.
    const isNested =
      last !== undefined && last.main !== here.main && withParents(dirname(here.root)).includes(last.root);
    const tree = remember(this.#trees, id, isNested ? last : here);
    return remember(this.#watches, tree.root, this.#watches.get(tree.root) ?? new ChangeWatch(tree));
  }
}

/** Drops the entry that was set longest ago, if there are too many. */
function remember<Value>(all: Map<string, Value>, key: string, value: Value): Value {
  all.delete(key);
  all.set(key, value);
  const [oldest = ""] = all.keys();
  if (all.size > rememberedMax) all.delete(oldest);
  return value;
}

/** What one hook of one session does. */
class HookSession {
  readonly #name: string;
  readonly #call: HookCall;
  readonly #watch: ChangeWatch;
  /** The watches of all worktrees. */
  readonly #watches: ReadonlyMap<string, ChangeWatch>;
  readonly #sweep: Sweep;
  readonly #face: AreaFace;
  readonly #callId: string;
  readonly #isShell: boolean;
  readonly #files: readonly string[];

  constructor(
    name: string,
    call: HookCall,
    watch: ChangeWatch,
    watches: ReadonlyMap<string, ChangeWatch>,
    sweep: Sweep,
  ) {
    const { event } = call;
    this.#name = name;
    this.#call = call;
    this.#watch = watch;
    this.#watches = watches;
    this.#sweep = sweep;
    this.#face = call.areasAs(name).face;
    this.#callId = `${name} ${event.tool_use_id}`;
    this.#isShell = shellTools.includes(event.tool_name ?? "");
    const areas = editedFiles(event).flatMap((file) => watch.tree.areaOf(resolve(event.cwd, file)) ?? []);
    this.#files = [...new Set(areas)];
    watch.join(name, call.pid);
  }

  async beforeTool(): Promise<object> {
    const files = this.#files;
    if (files.length === 0) {
      // Freeing committed files here would delay each shell, and free files that are clean only for a moment.
      if (this.#isShell) this.#watch.begin(this.#callId, this.#name, undefined);
      return {};
    }
    const answers = await this.#take(files, editing, this.#name);
    const holders = await this.#holders();
    const earlier = this.#call.isStrict ? earlierInOtherWorktrees(holders, this.#name, files) : [];
    const reasons = [...answers.flatMap(linesOf), ...earlier];
    if (reasons.length === 0) {
      this.#watch.begin(this.#callId, this.#name, files);
      return notesFor(this.#call.event, inOtherWorktrees(holders, this.#name, files).slice(0, filesShownMax));
    }
    await this.#evict(answers.flatMap((answer) => (answer.kind === "held" ? [answer] : [])));
    const advice = "Don't change it in another way. Tell the user who has it, and work on something else.";
    return refusal(
      ["Another agent works there.", ...[...new Set(reasons)].slice(0, filesShownMax), advice].join("\n"),
    );
  }

  async afterTool(): Promise<object> {
    const [watch, files] = [this.#watch, this.#files];
    // If we missed the call's start, assume that it has run since the last look.
    if (this.#isShell || files.length > 0)
      watch.begin(this.#callId, this.#name, files.length > 0 ? files : undefined, 0);
    const look = watch.look(this.#callId, async (changes) => this.#handleChanges(changes));
    await Promise.all([look, this.#holdEdited(this.#name, files)]);
    return notesFor(this.#call.event, watch.takeNotes(this.#name));
  }

  async #handleChanges(all: readonly AreaEdit[]): Promise<void> {
    const needsHolders = all.some(({ by, isUndone }) => by !== undefined || isUndone);
    const holders = needsHolders ? await this.#holders() : [];
    // An undone file has nothing left to protect, so it matters only if another session has it.
    const changes = all.filter(
      ({ area, by, isUndone }) =>
        !isUndone ||
        holders.some(({ holder, token, areas }) => holder !== by && token > 0 && anyOverlap(areas, [area])),
    );
    const handle = async ([name, those]: [string | undefined, AreaEdit[]]): Promise<void> => {
      const files = those.map(({ area }) => area);
      if (name === undefined)
        return this.#watch.tell(
          `Changed by a person or by one of several agents: ${listed(files)}. Read it again before you edit it.`,
        );
      const elsewhere = inOtherWorktrees(holders, name, files).slice(0, filesShownMax);
      if (elsewhere.length > 0) this.#watch.tell(elsewhere.join("\n"), name);
      await this.#holdEdited(name, files);
    };
    await Promise.all([...Map.groupBy(changes, ({ by }) => by)].map(handle));
  }

  /** Between turns no edit is in progress, even one that the user denied: marks them all as finished. */
  async betweenTurns(): Promise<object> {
    this.#watch.endCallsOf(this.#name);
    const open = editsOf(this.#name, await this.#holders()).filter(({ intent }) => intent === editing);
    await this.#holdEdited(this.#name, [...new Set(open.flatMap(({ areas }) => areas))]);
    return {};
  }

  /** `token`: that of the lease on the session's name. */
  async end(token: number): Promise<object> {
    for (const watch of this.#watches.values()) watch.leave(this.#name);
    await this.#evict(editsOf(this.#name, await this.#holders()));
    await this.#face.evict(token);
    return {};
  }

  /** Holds the files that session `name` has changed, replacing its earlier holds. If another session has one, notifies both. */
  async #holdEdited(name: string, files: readonly string[]): Promise<void> {
    if (files.length === 0) return;
    const holders = await this.#holders();
    const answers = await this.#take(files, edited, name);
    // If the table of areas is full, the earlier hold stays.
    const taken = files.filter((_, at) => answers[at]!.kind === "held");
    const earlier = editsOf(name, holders).filter(({ areas }) => taken.includes(areas[0]!));
    await this.#evict(earlier);
    if (surplusEdits(holders, taken.length - earlier.length).length > 0) {
      // Committed files go first.
      const trees = Array.from(this.#watches.values(), ({ tree }) => tree).filter(
        ({ main }) => main === this.#watch.tree.main,
      );
      await this.#sweep.run(this.#face, trees, holders, taken.length);
      await this.#evict(surplusEdits(await this.#holders(), 0));
    }
    for (const [at, answer] of answers.entries()) {
      if (answer.kind !== "busy") continue;
      const file = files[at]!;
      this.#watch.tell(
        `You have changed ${oneLine(file)}, but ${linesOf(answer).join("; ")}. Tell the user, and leave it alone.`,
        name,
      );
      for (const { holder } of answer.inTheWay)
        this.#watch.tell(`${name} has changed ${oneLine(file)}, which you have. Read it again.`, holder);
    }
  }

  /** One answer for each file. `crowded`: nobody is in the way, but we don't hold it. */
  async #take(files: readonly string[], intent: string, name: string): Promise<readonly AreaAnswer[]> {
    const { face } = this.#call.areasAs(name);
    const reserve = async (file: string, at: number): Promise<AreaAnswer> =>
      at < filesMax
        ? reserveArea(face, file, { intent, ttlMs: editMs, claim: randomUUID() })
        : { kind: "crowded" };
    const others = async () =>
      (await this.#holders()).filter(
        ({ holder, token, areas }) => holder !== name && token > 0 && anyOverlap(areas, files),
      );
    let answers = await Promise.all(files.map(reserve));
    if (answers.every(({ kind }) => kind === "held")) return answers;
    let holders = await others();
    // Once a file has changed, git can't tell whose change it shows.
    if (intent === editing && (await endCleanEdits(face, this.#watch.tree, holders))) {
      answers = await Promise.all(
        answers.map(async (answer, at) => (answer.kind === "held" ? answer : reserve(files[at]!, at))),
      );
      holders = await others();
    }
    return answers.map((answer, at) => {
      if (answer.kind !== "crowded") return answer;
      const inTheWay = holders.filter(({ areas }) => anyOverlap(areas, [files[at]!]));
      return inTheWay.length === 0 ? answer : { kind: "busy", inTheWay, ahead: 0 };
    });
  }

  /** Skips the tick that `AreaFace.list` would write: each hook has just renewed its name, which advances the time, too. */
  async #holders(): Promise<readonly AreaHolder[]> {
    return this.#call.areasAs(this.#name).table.list(checkRead(undefined));
  }

  async #evict(held: readonly { readonly token: number }[]): Promise<void> {
    await Promise.all(held.map(async ({ token }) => this.#face.evict(token)));
  }
}

function editsOf(name: string, all: readonly AreaHolder[]): readonly AreaHolder[] {
  return all.filter(({ holder, intent }) => holder === name && (intent === editing || intent === edited));
}

/** The reasons for a refusal; empty if the area was granted. */
function linesOf(answer: AreaAnswer): readonly string[] {
  if (answer.kind !== "busy") return [];
  if (answer.inTheWay.length === 0) return ["another agent waits for it"];
  return answer.inTheWay.map((holder) => holderLine(holder, oneLine));
}

function listed(files: readonly string[]): string {
  const more = files.length > filesShownMax ? ` and ${files.length - filesShownMax} more` : "";
  return oneLine(files.slice(0, filesShownMax).join(", ")) + more;
}
