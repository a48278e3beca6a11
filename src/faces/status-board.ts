/** The status of a group, as its handle shows it. */
import type { HostedMechanism } from "../driver/group-options.ts";
import { statusKey } from "../net/gateway.ts";
import type { GroupClient } from "./group-client.ts";
import type { Pull } from "./stream.ts";
import type { Status } from "./types.ts";

/** The status before an agent has answered. */
export function unknownStatus(group: string, mechanism: HostedMechanism): Status {
  return {
    mechanism,
    group,
    self: "",
    role: "follower",
    term: 0,
    members: [],
    learners: [],
    last: 0,
    committed: 0,
    applied: 0,
    lagMs: 0,
    digest: "",
    peers: [],
  };
}

/** Yields the current status, then the newest one after each change. */
export function statusChanges(client: GroupClient, newest: () => Status): Pull<Status> {
  let told = "";
  return (attempt) => {
    const tell = (): void => {
      const status = newest();
      if (statusKey(status) === told) return;
      told = statusKey(status);
      attempt.succeed([status]);
    };
    const stop = client.listen(tell);
    tell();
    return stop;
  };
}
