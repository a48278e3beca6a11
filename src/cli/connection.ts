/** Connects commands to a group, by default to `main`, which `up` and `agent` run. */
import type { Command } from "commander";

import { groupDefault } from "../core/ids.ts";
import type { Call } from "../faces/options.ts";
import type { ConnectOptions } from "../api/host-options.ts";
import { type Host, connectNow } from "../api/connect.ts";
import type { Log } from "../faces/types.ts";
import type { BuiltInState } from "../faces/state-kinds.ts";
import type { CommandContext } from "./context.ts";
import { usageFailure } from "./failure.ts";
import { type ConnectionOptions, withConnection, withName } from "./options.ts";
import { agentPlaces, type FollowedReach, reachOf } from "./places.ts";
import type { AgentPlace } from "../client/diagnosis/agent-place.ts";
import { QuorateError } from "../core/errors.ts";
import type { OwnRights } from "../faces/access-face.ts";

export interface OpenLog extends AsyncDisposable {
  readonly log: Log<BuiltInState>;
  /** Time-out and Ctrl-C, for each call. */
  readonly call: Call;
}

interface GroupOptions extends ConnectionOptions {
  readonly group?: string;
  /** The client's name. */
  readonly as?: string;
  /** Stay with the first agent that answers. */
  readonly pin?: true;
  /** Overrides the token in the environment. */
  readonly token?: string;
  readonly signingKey?: string;
}

/** Adds the connection options to `command`, and makes `run` its action. `run` gets the open group. */
export function useGroup<Values extends readonly unknown[]>(
  context: CommandContext,
  command: Command,
  run: (group: OpenLog, ...values: Values) => Promise<number | void>,
): Command {
  return context.act(withConnection(command), async (...values: Values) => {
    await using group = await openLog(values.at(-1) as GroupOptions, context);
    return await run(group, ...values);
  });
}

/** Like `useGroup`, for approvals and ballots. Without `--as`, uses the name of the client's token or certificate. */
export function useGroupAsPerson<Values extends readonly unknown[]>(
  context: CommandContext,
  command: Command,
  run: (group: OpenLog, ...values: Values) => Promise<number | void>,
): Command {
  return context.act(withConnection(withName(command)), async (...values: Values) => {
    const options = values.at(-1) as GroupOptions;
    await using first = await openLog(options, context);
    const proven =
      command.getOptionValueSource("as") === "default" ? (await rightsIn(first)).name : undefined;
    if (proven === undefined) return await run(first, ...values);
    await using group = await openLog(Object.assign(options, { as: proven }), context);
    return await run(group, ...values);
  });
}

/** An agent of the first release has no roles: every client is an admin. */
export async function rightsIn({ log, call }: OpenLog): Promise<OwnRights> {
  try {
    return await log.access.me({ ...call, at: "local" });
  } catch (error) {
    if (error instanceof QuorateError && error.code === "NOT_READY") return { role: "admin" };
    throw error;
  }
}

/** Opens the group through the agents that the options name, or only through the agent `to`. Rejects if none answers. */
export async function openLog(
  options: GroupOptions,
  context: Pick<CommandContext, "interrupts">,
  to?: string,
): Promise<OpenLog> {
  const reach = reachOf(options, to === undefined ? undefined : [placeNamed(to, agentPlaces(options))]);
  const call = { timeoutMs: options.timeout, signal: context.interrupts };
  return openThrough(
    reach,
    {
      pin: options.pin ?? to !== undefined,
      name: options.as,
      token: options.token,
      signingKey: options.signingKey,
      ...call,
    },
    options.group,
  );
}

function placeNamed(name: string, places: readonly AgentPlace[]): AgentPlace {
  const place = places.find(({ id }) => id === name);
  if (place !== undefined) return place;
  const known = places.flatMap(({ id }) => id ?? []);
  throw usageFailure(
    `There is no agent ${name}.`,
    known.length > 0 ? `There are: ${known.join(", ")}.` : "Name it by its address: --agent host:port.",
  );
}

type HostOptions = Omit<ConnectOptions, "agents" | "keys">;

/** Opens the group through these agents on this machine. With `pin`, it stays with the first that answers, instead of following the leader. */
export async function connectTo(agents: readonly string[], options: HostOptions): Promise<OpenLog> {
  return openThrough({ agents, credentials: undefined }, { ...options, token: "" });
}

async function openThrough(
  reach: FollowedReach,
  { timeoutMs, signal, ...options }: HostOptions,
  group: string = groupDefault,
): Promise<OpenLog> {
  const call: Call = { timeoutMs, signal };
  const host = await connectThrough(reach, { ...options, ...call });
  return { log: host.group(group), call, [Symbol.asyncDispose]: async () => host.close() };
}

export async function connectThrough(
  { agents, credentials, listedBy, database, folder }: FollowedReach,
  options: HostOptions,
): Promise<Host> {
  const where = database === undefined ? { agents } : { data: database };
  return connectNow({ ...where, keys: credentials?.path, ...options }, { folder, listedBy });
}
