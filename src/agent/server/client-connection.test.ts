import { describe, expect, onTestFinished, test, vi } from "vitest";
import { connectRaw, command } from "../../../test/support/raw-client.ts";
import { FakeAgent, fakeCluster } from "../../../test/support/fake-agent.ts";
import type { FakeGroup } from "../../../test/support/fake-group.ts";
import { freePort, pause, until } from "../../../test/support/runtime.ts";
import { ByteReader, concatBytes } from "../../core/bytes.ts";
import { agentId } from "../../core/ids.ts";
import { limits } from "../../core/limits.ts";
import { readToEnd } from "../../log/layout.ts";
import { ClientPool } from "../../client/client-pool.ts";
import { requests } from "../../net/requests.ts";
import type { FrameKind, FrameWriter } from "../../net/frame.ts";
import { holdTimers, turns } from "../../net/test-timers.ts";

const answer = Uint8Array.of(1, 2, 3);
const question = Uint8Array.of(9);

test("a client's commands wait for those of others to share a sync, unless it proposed last, too", async () => {
  const { agents, groups } = await fakeCluster(1);
  const { proposals } = groups[0]!;
  const [one, other] = [await connectRaw(agents[0]!), await connectRaw(agents[0]!)];
  for (const [at, client] of [one, one, other, one].entries()) {
    client.send("propose", (writer) => writer.uint8(0).raw(command(5 + at, 1)));
    await until(() => proposals.length > at, "the command is proposed");
  }
  expect(proposals.map(({ isWholeBatch }) => isWholeBatch)).toEqual([false, true, false, false]);
});

test("the agent polls only for one client that waits for each answer, and only in a group of one member", async () => {
  const { agents, groups } = await fakeCluster(1);
  const group = groups[0]!;
  const busyPoll = agents[0]!.server.busyPoll!;
  const calls: string[] = [];
  for (const name of ["extend", "stop"] as const)
    vi.spyOn(busyPoll, name).mockImplementation(() => void calls.push(name));
  const [one, other] = [await connectRaw(agents[0]!), await connectRaw(agents[0]!)];
  const send = async (
    client: typeof one,
    session: number,
    sequences: number[],
  ): Promise<string | undefined> => {
    const commands = sequences.map((sequence) => command(session, sequence));
    client.send("propose", (writer) => writer.uint8(0).raw(concatBytes(commands)));
    await until(() => calls.length > 0, "the commands arrive");
    return calls.pop();
  };
  const propose: typeof send = async (client, session, sequences) => {
    const call = await send(client, session, sequences);
    for (const sequence of sequences) group.apply(session, sequence, answer);
    return call;
  };
  await propose(one, 5, [1]);
  expect(await propose(one, 5, [2])).toBe("extend");
  expect(await propose(one, 5, [3, 4])).toBe("stop");
  expect(await send(one, 5, [5])).toBe("extend");
  expect(await send(one, 5, [6])).toBe("stop");
  expect(await propose(other, 6, [1])).toBe("stop");
  expect(await propose(other, 6, [2])).toBe("extend");
  group.change({ ...group.members, learners: [agentId("agent_2")] });
  expect(await propose(other, 6, [3])).toBe("stop");
});

describe("a client that breaks the rules is closed with one line, and nothing else changes:", () => {
  const brokenCommand = command(5, 1);
  brokenCommand[53] = 1;
  const noop = command(5, 1);
  noop[52] = 0;
  const members = command(5, 1);
  members[52] = 4;

  test.each<[string, FrameKind, (writer: FrameWriter) => void]>([
    ["a request number that is in use", "entries", (writer) => writer.uint32(1).uint53(1)],
    ["a request number 0", "query", (writer) => writer.uint32(0).uint8(0)],
    ["an unknown flag", "propose", (writer) => writer.uint8(4).raw(command(5, 1))],
    ["no flag at all", "propose", () => {}],
    ["half a command", "propose", (writer) => writer.uint8(0).raw(command(5, 1).subarray(0, 40))],
    ["a malformed command", "propose", (writer) => writer.uint8(0).raw(brokenCommand)],
    ["a no-op entry, which only the protocol may write", "propose", (writer) => writer.uint8(0).raw(noop)],
    ["a membership entry", "propose", (writer) => writer.uint8(0).raw(members)],
    ["an agent's frame", "answers", () => {}],
    ["an agent's report", "progress", () => {}],
    ["a peer's frame", "message", () => {}],
    ["a second hello", "hello", () => {}],
    ["trailing bytes after a request", "campaign", (writer) => writer.uint32(3).uint8(0)],
    ["a frame over the limit", "query", (writer) => writer.uint32(3).raw(new Uint8Array(2_200_000))],
  ])("%s", async (_name, kind, write) => {
    const { agents, groups } = await fakeCluster(1);
    const pool = new ClientPool({ agents: [agents[0]!.address] });
    onTestFinished(() => pool.close());
    const good = pool.gateway("main");
    await until(() => good.status() !== undefined, "a good client is there");
    const { send, isClosed } = await connectRaw(agents[0]!);
    send("entries", (writer) => writer.uint32(1).uint53(1));
    send(kind, write);
    await until(isClosed, "it is closed");
    await until(() => agents[0]!.server.clientCount === 1, "it is forgotten");
    expect(agents[0]!.notes.count("closed the connection of a client")).toBe(1);
    expect(groups[0]!.proposals).toEqual([]);
    good.propose([command(6, 1)]);
    await until(() => groups[0]!.proposals.length === 1, "the good one is not disturbed");
  });

  test("requests for a group that is not there fail one by one, and the connection stays", async () => {
    const agent = await new FakeAgent("agent_1", await freePort()).start();
    const { send, frames, isClosed } = await connectRaw(agent);
    send("query", (writer) => writer.uint32(1).uint8(0));
    send("propose", (writer) => writer.uint8(0).raw(command(5, 1)));
    send("campaign", (writer) => writer.uint32(2));
    send("status", (writer) => writer.uint32(3).uint8(1));
    send("cancel", (writer) => writer.uint32(77));
    await until(() => frames.length === 4, "four answers");
    expect(frames.map(({ kind, head }) => [kind, head[0], head[4]])).toEqual([
      ["failed", 1, 0],
      ["failed", 0, 0],
      ["failed", 2, 0],
      ["failed", 3, 0],
    ]);
    expect(isClosed()).toBe(false);
  });

  test("pitfall 29: one with too many commands under way is read no further until answers come, or a second has passed", async () => {
    const { agents, groups } = await fakeCluster(1);
    const [group] = groups as [FakeGroup];
    const { send, frames } = await connectRaw(agents[0]!);
    const many = concatBytes(
      Array.from({ length: limits.clientRequestsMax }, (_, at) => command(5, at + 1, 0)),
    );
    const expectUnread = async (sequence: number, proposalCount: number): Promise<void> => {
      send("propose", (writer) => writer.uint8(0).raw(command(5, sequence)));
      // A command would wait even if the agent read it. This request would get its answer at once.
      send("status", (writer) => writer.uint32(sequence).uint8(0));
      for (let count = 0; count < 200; count++) await new Promise(setImmediate);
      expect(group.proposals).toHaveLength(proposalCount);
      expect(frames.map(({ kind }) => kind)).not.toContain("statusAnswer");
    };
    holdTimers();
    send("propose", (writer) => writer.uint8(0).raw(many));
    await turns(() => group.proposals.length === 1);
    await expectUnread(99_999, 1);
    group.apply(5, 1, answer);
    await turns(() => group.proposals.length === 2);
    await expectUnread(99_998, 2);
    // Commands count as lost once they have been under way from one check to the next.
    vi.advanceTimersByTime(2 * limits.clientPausedMsMax);
    expect(group.proposals).toHaveLength(3);
  });
});

test("a watch with a filter longer than any key does not end the agent", async () => {
  const { agents } = await fakeCluster(1);
  const { send, frames } = await connectRaw(agents[0]!);
  send("changes", (writer) => writer.uint32(1).uint53(1).raw(new Uint8Array(1_000_000)));
  send("status", (writer) => writer.uint32(2).uint8(0));
  await until(() => frames.length === 1, "the next request is answered");
});

describe("a client that reads more slowly than it asks:", () => {
  test.each<FrameKind>(["query", "changes"])(
    "one that asks for more than the send buffer holds gets it all, a little at a time: %s",
    async (kind) => {
      const count = 60;
      const { agents, groups } = await fakeCluster(1);
      const [group] = groups as [FakeGroup];
      const large = new Uint8Array(900_000);
      group.apply(5, 1, answer, large);
      const { send, frames, isClosed, socket } = await connectRaw(agents[0]!);
      socket.pause();
      for (let number = 1; number <= count; number++) {
        send(kind, (writer) =>
          kind === "query"
            ? writer.uint32(number).uint8(0).raw(question)
            : writer.uint32(number).uint53(1).raw(question),
        );
      }
      if (kind === "query") await until(() => group.queries.length === count, "all were asked");
      await pause(50);
      socket.resume();
      await until(() => {
        for (const query of group.queries.splice(0)) query.done({ kind: "reply", bytes: large });
        return frames.length >= count;
      }, "all are answered");
      const numbers = frames.map(({ head }) => head[0]!);
      expect(numbers.toSorted((a, b) => a - b)).toEqual(Array.from({ length: count }, (_, at) => at + 1));
      expect(isClosed()).toBe(false);
      expect(agents[0]!.notes.count("does not read its answers")).toBe(0);
    },
  );

  test("its deferred watch resumes where it was, although earlier history is compacted", async () => {
    const { agents, groups } = await fakeCluster(1);
    const [group] = groups as [FakeGroup];
    const { send, frames, socket } = await connectRaw(agents[0]!);
    send("changes", (writer) => writer.uint32(1).uint53(1).raw(question));
    send("status", (writer) => writer.uint32(2).uint8(0));
    await until(() => frames.length === 1, "both have arrived");
    for (let index = 1; index <= 20; index++) group.apply(5, index, answer);
    await pause(0);
    group.earliest = 15;

    socket.pause();
    const count = 10;
    for (let number = 3; number < 3 + count; number++) {
      send("query", (writer) => writer.uint32(number).uint8(0).raw(question));
    }
    await until(() => group.queries.length === count, "all were asked");
    socket.resume();
    await until(() => {
      for (const query of group.queries.splice(0)) {
        query.done({ kind: "reply", bytes: new Uint8Array(900_000) });
      }
      return frames.filter(({ kind }) => kind === "queryAnswer").length === count;
    }, "all are answered");
    group.apply(5, 21, answer, Uint8Array.of(7));
    await until(() => frames.some(({ kind }) => kind === "changesAnswer"), "the change comes");
    const reader = new ByteReader(frames.find(({ kind }) => kind === "changesAnswer")!.head);
    expect(reader.uint32()).toBe(1);
    expect(readToEnd(requests.changes.answer, reader, new Uint8Array(0))).toMatchObject({
      kind: "changes",
      changes: [{ index: 21 }],
    });
  });

  test("one that reads nothing causes few reads of the state, however much it asks", async () => {
    const { agents, groups } = await fakeCluster(1);
    const [group] = groups as [FakeGroup];
    group.apply(5, 1, answer, new Uint8Array(900_000));
    let read = 0;
    const changes = group.changes.bind(group);
    group.changes = (...asked) => {
      read += 1;
      return changes(...asked);
    };
    const { send, socket, isClosed } = await connectRaw(agents[0]!);
    socket.pause();
    for (let number = 1; number <= 1000; number++) {
      send("changes", (writer) => writer.uint32(number).uint53(1).raw(question));
    }
    await until(() => read > 1, "the first are answered");
    await pause(200);
    expect(read).toBeLessThan(30);
    expect(isClosed()).toBe(false);
    socket.destroy();
    await until(() => agents[0]!.server.clientCount === 0, "it is forgotten");
  });
});
