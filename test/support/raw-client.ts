/** A client that writes the wire protocol itself, so that it can break the rules or stop reading. */
import { connect, type Socket } from "node:net";
import { onTestFinished } from "vitest";
import { concatBytes } from "../../src/core/bytes.ts";
import { encodeCommand } from "../../src/core/entry.ts";
import { readAnswers } from "../../src/net/client-wire.ts";
import { encodeFrame, FrameWriter, type Frame, type FrameKind } from "../../src/net/frame.ts";
import { FrameReader } from "../../src/net/frame-reader.ts";
import { encodeHello } from "../../src/net/handshake.ts";
import { anyCluster } from "../../src/files/cluster-id.ts";
import type { FakeAgent } from "./fake-agent.ts";
import { until } from "./runtime.ts";

/** A command with arbitrary contents. */
export function command(session: number, sequence: number, payloadBytes = 2): Uint8Array {
  return encodeCommand(
    { kind: sequence === 0 ? "openSession" : "command", session, sequence, unsettled: 1 },
    new Uint8Array(payloadBytes),
  );
}

export interface RawClient {
  readonly frames: Frame[];
  readonly socket: Socket;
  /** `group`: by default `main`. */
  readonly send: (kind: FrameKind, write: (writer: FrameWriter) => void, group?: string) => void;
  readonly isClosed: () => boolean;
}

export async function connectRaw(agent: FakeAgent): Promise<RawClient> {
  const socket = connect(agent.port, "127.0.0.1");
  onTestFinished(() => void socket.destroy());
  const frames: Frame[] = [];
  const reader = new FrameReader(4_500_000);
  let closed = false;
  socket.on("close", () => (closed = true));
  socket.on("error", () => {});
  socket.on("data", (bytes: Buffer) =>
    reader.push(
      new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length),
      (frame) => frames.push(frame) > 0,
    ),
  );
  const hello = {
    versionMin: 1,
    versionMax: 1,
    role: "client",
    cluster: anyCluster,
    from: "",
    to: "",
  } as const;
  socket.write(concatBytes(encodeFrame("hello", "", encodeHello(hello)).parts));
  await until(() => frames.length === 1, "welcome");
  frames.splice(0);
  return {
    frames,
    socket,
    isClosed: () => closed,
    send: (kind, write, group = "main") => {
      const writer = new FrameWriter();
      write(writer.begin(kind, group));
      writer.end();
      socket.write(writer.take() as Uint8Array);
    },
  };
}

/** Sequences and bytes of all received answers, in order. */
export function answersOf({ frames }: RawClient): { sequence: number; bytes: Uint8Array }[] {
  const answers: { sequence: number; bytes: Uint8Array }[] = [];
  for (const { kind, head } of frames) {
    if (kind !== "answers") continue;
    readAnswers(head, (_session, sequence, bytes) => answers.push({ sequence, bytes }));
  }
  return answers;
}
