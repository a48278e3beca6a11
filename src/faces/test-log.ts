import { GroupClient } from "./group-client.ts";
import { LogHandle } from "./log-face.ts";
import { FakeClock } from "./test-clock.ts";
import { FakeGateway } from "./test-gateway.ts";

type Options<State> = ConstructorParameters<typeof LogHandle<State>>[0];

/** A handle of a group whose answers and time the test controls. */
export function fakeLog<State>({ kinds, isMember }: Pick<Options<State>, "kinds" | "isMember">): {
  gateway: FakeGateway;
  clock: FakeClock;
  client: GroupClient;
  log: LogHandle<State>;
} {
  const gateway = new FakeGateway();
  const clock = new FakeClock();
  const client = new GroupClient({ gateway, proposer: "ann", clock });
  return {
    gateway,
    clock,
    client,
    log: new LogHandle({ client, name: "fake", mechanism: "raft", kinds, isMember }),
  };
}
