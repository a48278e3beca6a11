/** Unary gRPC calls over Node's HTTP/2. Messages use field numbers instead of a schema, since we need only a few. */
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  type IncomingHttpHeaders,
  type SecureClientSessionOptions,
} from "node:http2";
import { unescape } from "node:querystring";
import { PbfReader, PbfWriter } from "pbf";

/** A message to send. A list is a repeated field. */
export interface Message {
  readonly [field: number]: number | string | Uint8Array | Message | readonly Message[];
}

/** A message that has arrived. Fields with their default value are absent. */
export class ProtobufMessage {
  readonly #fields: (readonly [field: number, value: number | Buffer])[] = [];

  constructor(bytes: Buffer) {
    new PbfReader(bytes).readFields((field, fields, reader) => {
      if (reader.type === wireTypes.number) fields.push([field, reader.readVarint()]);
      if (reader.type === wireTypes.bytes) fields.push([field, reader.readBytes() as Buffer]);
    }, this.#fields);
  }

  number(field: number): number {
    return Number(this.#fields.find(([number]) => number === field)?.[1] ?? 0);
  }

  bytes(field: number): Buffer {
    return this.all(field)[0] ?? Buffer.alloc(0);
  }

  all(field: number): readonly Buffer[] {
    return this.#fields.flatMap(([number, value]) =>
      number === field && typeof value !== "number" ? [value] : [],
    );
  }
}

const wireTypes = { number: 0, bytes: 2 } as const;
/** In front of a message: whether it is compressed (1 byte), and its length (4). */
const prefixBytes = 5;
/** With HTTP/2's default of 64 KiB, a large answer would take a round trip for each piece. */
const windowBytes = 2 ** 25;
const sliceBytesMin = 65_536;

interface Use {
  readonly origin: string;
  /** Destroys the socket. `session.destroy()` alone waits until the socket has connected, which may take minutes. */
  readonly cut: AbortController;
  isBusy: boolean;
}

interface CallOptions {
  readonly timeoutMs: number;
  readonly metadata: Readonly<Record<string, string>>;
  /** Called if the call opens a connection, once the server has sent its settings. */
  readonly onGreeted?: (() => void) | undefined;
}

/** Each call has a connection to itself. So none waits behind a large answer, and a failure ends only that call. */
export class GrpcClient {
  readonly #tls: () => SecureClientSessionOptions;
  readonly #sessions = new Map<ClientHttp2Session, Use>();
  #isClosed = false;

  /** Calls `tls` for each new connection. */
  constructor(tls: () => SecureClientSessionOptions) {
    this.#tls = tls;
  }

  /**
   * Rejects with the server's or the connection's error, or with an `AbortError` on timeout. The timeout starts anew with each slice
   * that the server takes, because a new connection needs seven round trips for a MiB.
   */
  async call(
    origin: string,
    method: string,
    message: Message,
    { timeoutMs, metadata, onGreeted }: CallOptions,
  ): Promise<ProtobufMessage> {
    if (this.#isClosed) throw new Error("the client is closed");
    const session = this.#take(origin);
    if (onGreeted !== undefined && session.connecting) session.once("remoteSettings", onGreeted);
    const headers = {
      ":method": "POST",
      ":path": method,
      "content-type": "application/grpc",
      te: "trailers",
    };
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(), timeoutMs);
    try {
      const stream = session.request({ ...headers, ...metadata }, { signal: late.signal });
      const said: IncomingHttpHeaders = {};
      // A refusal may come in the headers, without trailers.
      for (const event of ["response", "trailers"])
        stream.on(event, (more: IncomingHttpHeaders) => Object.assign(said, more));
      upload(stream, framed(message), () => timer.refresh());
      const body = Buffer.concat((await stream.toArray()) as Buffer[]);
      if (said["grpc-status"] !== "0") throw new Error(refusalIn(said));
      if (body.length < prefixBytes || body.readUInt32BE(1) !== body.length - prefixBytes)
        throw new Error("the answer is incomplete");
      const state = this.#sessions.get(session);
      if (state !== undefined) state.isBusy = false;
      session.unref();
      return new ProtobufMessage(body.subarray(prefixBytes));
    } catch (error) {
      this.#end(session);
      const { code, cause } = error as NodeJS.ErrnoException;
      throw code === "ERR_HTTP2_STREAM_CANCEL" && cause instanceof Error ? cause : error;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Aborts all calls, and rejects later ones. */
  close(): void {
    this.#isClosed = true;
    for (const session of this.#sessions.keys()) this.#end(session);
  }

  #end(session: ClientHttp2Session): void {
    session.destroy();
    this.#sessions.get(session)?.cut.abort();
  }

  #take(origin: string): ClientHttp2Session {
    for (const [session, state] of this.#sessions) {
      if (state.isBusy || state.origin !== origin || session.closed || session.destroyed) continue;
      state.isBusy = true;
      session.ref();
      return session;
    }
    const cut = new AbortController();
    const options = { ...this.#tls(), signal: cut.signal, settings: { initialWindowSize: windowBytes } };
    const session = connect(origin, options);
    this.#sessions.set(session, { origin, cut, isBusy: true });
    // Node emits `connect` even if the session was destroyed meanwhile.
    session.once("connect", () => session.destroyed || session.setLocalWindowSize(windowBytes));
    session.once("close", () => this.#sessions.delete(session));
    // The pending call gets the same error.
    return session.on("error", () => {});
  }
}

/** One slice after the other. Node would join slices that wait, and report them together. */
function upload(stream: ClientHttp2Stream, bytes: Uint8Array, progressed: () => void): void {
  // Each slice costs a turn of the event loop, so it has all that the server would take now.
  const allowed = bytes.length > sliceBytesMin ? stream.session?.state.remoteWindowSize : undefined;
  const length = Math.max(sliceBytesMin, allowed ?? 0);
  if (bytes.length <= length) return void stream.end(bytes);
  stream.write(bytes.subarray(0, length), (error) => {
    if (error || stream.destroyed) return;
    progressed();
    upload(stream, bytes.subarray(length), progressed);
  });
}

function framed(message: Message): Uint8Array {
  const writer = new PbfWriter();
  writer.realloc(prefixBytes);
  writer.pos = prefixBytes;
  write(message, writer);
  const bytes = writer.finish();
  new DataView(bytes.buffer, bytes.byteOffset).setUint32(1, bytes.length - prefixBytes);
  return bytes;
}

function write(message: Message, writer: PbfWriter): void {
  for (const [name, value] of Object.entries<Message[number]>({ ...message })) {
    const field = Number(name);
    if (typeof value === "number") writer.writeVarintField(field, value);
    else if (typeof value === "string") writer.writeStringField(field, value);
    else if (value instanceof Uint8Array) writer.writeBytesField(field, value);
    else for (const inner of [value].flat()) writer.writeMessage(field, write, inner);
  }
}

function refusalIn({
  "grpc-message": message,
  "grpc-status": code,
  ":status": status,
}: IncomingHttpHeaders): string {
  if (message !== undefined) return unescape(String(message)).slice(0, 200).replaceAll(/\p{C}/gu, " ");
  if (code !== undefined) return `gRPC status ${Number(code)}`;
  return status === undefined || Number(status) === 200 ? "the connection broke" : `status ${Number(status)}`;
}
