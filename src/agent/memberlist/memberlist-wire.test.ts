/** Goal: the last message of an agent is still sent, and odd peers do no harm. Method: an agent's socket, and one that listens. */
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { expect, onTestFinished, test } from "vitest";
import type { Address } from "../../core/ids.ts";
import { Envelope } from "./envelope.ts";
import { bodyOf, kinds, noteOf } from "./memberlist.ts";
import { until } from "../../../test/support/runtime.ts";
import { MemberlistWire } from "./memberlist-wire.ts";
import { MessageAssembler } from "./tcp-messages.ts";

function deafWire(): MemberlistWire {
  const unused = (): never => {
    throw new Error("this must not be called");
  };
  return new MemberlistWire({
    envelope: new Envelope("", undefined),
    received: unused,
    state: unused,
    programState: unused,
    cardOf: unused,
    self: unused,
  });
}

test("a datagram is sent before the socket closes", async () => {
  const received: Uint8Array[] = [];
  const other = createSocket("udp4").on("message", (bytes) => received.push(bytes));
  onTestFinished(() => void other.close());
  await new Promise<void>((bound) => {
    other.bind(0, "127.0.0.1", bound);
  });
  const wire = deafWire();
  await wire.listen({ host: "127.0.0.1", port: 0 });
  const goodbye = noteOf(new Uint8Array([1]));
  wire.send(`127.0.0.1:${other.address().port}` as Address, { kind: "news", news: [goodbye] }, "datagram");
  wire.close();
  await until(() => received.length > 0, "it has arrived", 2000);
  expect(received).toHaveLength(1);
});

test("a connection that was reset before it is accepted is ignored, and so is port 0", async () => {
  const wire = deafWire();
  onTestFinished(() => wire.close());
  const { port } = await wire.listen({ host: "127.0.0.1", port: 0 });
  const ping = bodyOf(kinds.ping, { Node: "a", SeqNo: 1 });
  // We accept nothing while the child runs. Its second connection brings an unknown type of value.
  const child = `const send = (bytes, then) => { const to = net.connect(${port}, "127.0.0.1"); to.write(Buffer.from(bytes), () => then(to)); };
    send([${ping.join()}], (first) => { first.resetAndDestroy(); send([0, 0xc1], (second) => second.destroy()); });`;
  execFileSync(process.execPath, ["-e", child], { timeout: 15_000 });
  await until(() => wire.counts.ignored > 0, "the second connection is read");
  wire.send("127.0.0.1:0" as Address, { kind: "news", news: [noteOf(ping)] }, "datagram");
  expect(wire.counts).toEqual({ sent: 0, received: 0, ignored: 1 });
});

test("a long header is refused before it is unpacked", () => {
  const message = bodyOf(kinds.exchange, {
    Nodes: 0,
    UserStateLen: 0,
    More: Array.from({ length: 5000 }, () => ({})),
  });
  expect(() => new MessageAssembler().add(message)).toThrow("header is too long");
});

test("as in Go, a question has the label and its answer has none", () => {
  const [envelope, body] = [new Envelope("blue", undefined), Uint8Array.of(kinds.ping)];
  expect(envelope.stream(body, "answer")).toEqual(body);
  for (const answer of [body, envelope.stream(body)])
    expect(envelope.openStream(answer, "answer")).toEqual(body);
  expect(() => envelope.openStream(body)).toThrow("another fleet");
});
