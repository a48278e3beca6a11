/** etcd's URLs, timeouts and messages. Calls are mocked here: `test/integration` has a real etcd. */
import timers from "node:timers/promises";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { spyOnSleep } from "../../test/support/spy-on-sleep.ts";
import { Finder } from "./finder.ts";
import { GrpcClient, ProtobufMessage } from "./grpc.ts";
import { openEngine } from "./url.ts";

afterEach(() => void vi.restoreAllMocks());

const members = "127.0.0.1:1,127.0.0.1:2";
const timedOut = Object.assign(new Error("aborted"), { name: "AbortError" });
const headAt = async (url: string): Promise<unknown> => (await openEngine(url)).head();

test("a list of hosts may have blanks on both sides of a comma", async () => {
  const engine = await openEngine("etcd://127.0.0.1:1 , 127.0.0.1:2");
  expect(engine.name).toContain("127.0.0.1:2");
  await engine.close();
});

test.each(["127.0.0.1:1", "[::1]:1"])(
  "a path in an option may have @ and +, with the host %s",
  async (host) => {
    await expect(openEngine(`etcds://${host}?cacert=/none/c++/app@corp.pem`)).rejects.toThrow(
      "/none/c++/app@corp.pem",
    );
  },
);

/** Logins wait until the test answers them. */
function withSlowLogins(
  server: "greets" | "silent",
): { readonly member: string; readonly answer: () => void }[] {
  const logins: { member: string; answer: () => void }[] = [];
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  vi.spyOn(GrpcClient.prototype, "call").mockImplementation(async (member, method, _body, { onGreeted }) => {
    if (server === "greets") await Promise.resolve().then(onGreeted);
    if (method.endsWith("Authenticate")) await new Promise<void>((answer) => logins.push({ member, answer }));
    return new ProtobufMessage(Buffer.alloc(0));
  });
  return logins;
}

test("a login soon leaves a silent member, and waits long only for the last one", async () => {
  const engine = await openEngine(`etcd://ann:secret@${members}`);
  const logins = withSlowLogins("greets");
  const head = engine.head();
  await vi.advanceTimersByTimeAsync(700);
  expect(logins.map(({ member }) => member)).toEqual(["http://127.0.0.1:1", "http://127.0.0.1:2"]);
  await vi.advanceTimersByTimeAsync(9000);
  logins[1]!.answer();
  expect(await head).toBeUndefined();
});

test("calls and their retries share one login, since each costs etcd a password hash", async () => {
  const engine = await openEngine("etcd://ann:secret@127.0.0.1:1");
  const logins = withSlowLogins("greets");
  const heads = Promise.all([engine.head(), engine.head()]);
  await vi.advanceTimersByTimeAsync(5000);
  expect(logins).toHaveLength(1);
  logins[0]!.answer();
  expect(await heads).toEqual([undefined, undefined]);
});

test("a retry does not wait for a login on a silent connection", async () => {
  const engine = await openEngine("etcd://ann:secret@127.0.0.1:1");
  const logins = withSlowLogins("silent");
  const head = engine.head();
  await vi.advanceTimersByTimeAsync(700);
  logins[1]!.answer();
  expect(await head).toBeUndefined();
});

test("only a series of timeouts leads to a new login, which a restored etcd needs and a slow one can't bear", async () => {
  const call = vi.spyOn(GrpcClient.prototype, "call").mockImplementation(async (_member, method) => {
    if (method.endsWith("Range")) throw timedOut;
    return new ProtobufMessage(Buffer.alloc(0));
  });
  const engine = await openEngine(`etcd://ann:secret@${members}`);
  for (let read = 0; read < 3; read++) await expect(engine.head()).rejects.toThrow("no answer in time");
  const methods = call.mock.calls.map(([, method]) => method.split("/").at(-1));
  expect(methods.slice(0, 6).join(" ")).toBe("Authenticate Range Range Range Range Authenticate");
});

test("the only member gets a second, longer try, since a new connection may be slow", async () => {
  const call = vi.spyOn(GrpcClient.prototype, "call").mockResolvedValue(new ProtobufMessage(Buffer.alloc(0)));
  call.mockRejectedValueOnce(timedOut);
  await headAt("etcd://127.0.0.1:1");
  expect(call.mock.calls.map((read) => read[3].timeoutMs)).toEqual([700, 1050]);
});

test("the room is unknown if only root may ask for etcd's size", async () => {
  const call = vi.spyOn(GrpcClient.prototype, "call").mockRejectedValue(new Error("refused"));
  const engine = await openEngine(`etcd://${members}`);
  await expect(engine.room()).rejects.toThrow("refused");
  call.mockRejectedValue(new Error("etcdserver: permission denied"));
  expect(await engine.room()).toBeUndefined();
});

/** An answer in which these fields enclose a short value. */
function answerWith(value: string, ...fields: readonly number[]): ProtobufMessage {
  const enclose = (bytes: Buffer, field: number) => Buffer.from([8 * field + 2, bytes.length, ...bytes]);
  return new ProtobufMessage(fields.reduceRight(enclose, Buffer.from(value)));
}

test.each(["junk", "null", "{}"])("the value %s is refused as a head, and as a part", async (value) => {
  const call = vi.spyOn(GrpcClient.prototype, "call").mockResolvedValue(answerWith(value, 2, 5));
  const engine = await openEngine(`etcd://${members}`);
  await expect(engine.head()).rejects.toHaveProperty("code", "DATA_CORRUPT");
  call.mockResolvedValue(answerWith(value, 3, 1, 2, 5));
  await expect(engine.parts([[0, 0]], 1)).rejects.toHaveProperty("code", "DATA_CORRUPT");
});

test("a client waits for a silent database only as long as it was told to, but at least a second", async () => {
  vi.spyOn(GrpcClient.prototype, "call").mockReturnValue(new Promise(() => {}));
  const sleep = spyOnSleep().mockImplementation(async () => timers.setImmediate());
  for (const waitMs of [3000, 1])
    await expect(Finder.open(`etcd://${members}`, waitMs)).rejects.toThrow("does not answer");
  expect(sleep.mock.calls.map(([ms]) => ms)).toEqual([3000, 1000]);
});

test("a failure names each member that was tried, until one answers", async () => {
  const call = vi.spyOn(GrpcClient.prototype, "call").mockRejectedValue(new Error("refused"));
  const engine = await openEngine(`etcd://${members}`);
  call.mockRejectedValueOnce(timedOut);
  await expect(engine.head()).rejects.toThrow(/:1: no answer in time.*no leader; \S+:2: refused/);
  call.mockResolvedValueOnce(new ProtobufMessage(Buffer.alloc(0)));
  await engine.head();
  // A commit tries only one member.
  await expect(engine.commit("any", { head: {}, puts: [], deletes: [] } as never)).rejects.toThrow(
    /:1: refused\.$/,
  );
});

test.each([
  ["authentication is not enabled", "out of the URL"],
  ["authentication failed, invalid user ID or password", "password"],
  ["mvcc: database space exceeded", "quota"],
])("the hint for `%s` says what to do", async (refusal, hint) => {
  vi.spyOn(GrpcClient.prototype, "call").mockRejectedValue(new Error(`etcdserver: ${refusal}`));
  await expect(headAt(`etcd://ann:secret@${members}`)).rejects.toHaveProperty(
    "hint",
    expect.stringContaining(hint),
  );
});
