/** A data folder under `/quorate/FOLDER/` in etcd, through its JSON gateway. We use four of its calls, which needs no client library. */
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { buffer } from "node:stream/consumers";
import { badOption, reading, thrownMessage } from "../core/arguments.ts";
import { notDone, QuorateError } from "../core/errors.ts";
import { canonicalJson } from "../core/json.ts";
import type { Engine, Head, Part, PartKey, Transaction } from "./engine.ts";
import type { DatabaseUrl } from "./url.ts";

/** etcd's default `--quota-backend-bytes`. */
const quotaDefault = 2 ** 31;
/** The rest is for heads, for other users, and for what is written before we look again. */
const quotaShare = 0.8;
/** A request to a member that has lost its leader waits 7 s. Ours asks the next member sooner, and waits longer each time. */
const answerMs = { least: 700, most: 10_000 };
const tlsOptions = { cacert: "ca", cert: "cert", key: "key" } as const;
/** A part's value begins with `at` (6 bytes) and `length` (4). */
const headerBytes = 10;

interface Range {
  readonly kvs?: readonly { readonly key: string; readonly value: string }[];
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");

export class Etcd implements Engine {
  readonly name: string;
  /** By default etcd takes 1.5 MiB and 128 operations. */
  readonly limits: Engine["limits"] = { bytes: 2 ** 20, operations: 120 };
  readonly #prefix: string;
  readonly #members: readonly string[];
  readonly #quota: number;
  readonly #login: { readonly name: string; readonly password: string } | undefined;
  readonly #transport: typeof http | typeof https;
  readonly #agent: http.Agent;
  #turn = 0;
  #answerMs = answerMs.least;
  #token: string | undefined;

  /** Throws `BAD_OPTION`. */
  constructor({ scheme, user, hosts, query, folder, name }: DatabaseUrl) {
    this.name = name;
    this.#prefix = `/quorate/${folder}/`;
    const protocol = scheme === "etcds" ? "https" : "http";
    this.#members = hosts
      .split(",")
      .map((host) => `${protocol}://${host.trim()}${/:\d+$/.test(host) ? "" : ":2379"}`);
    this.#quota = Number(query.get("quota") ?? quotaDefault);
    const known = ["quota", ...(protocol === "https" ? Object.keys(tlsOptions) : [])];
    if (
      !this.#members.every((member) => URL.canParse(member)) ||
      !(this.#quota > 0) ||
      [...query.keys()].some((key) => !known.includes(key))
    )
      throw badOption(
        `${name} has a wrong host or option.`,
        "Write etcd://host:2379,other:2379?quota=BYTES, or etcds://…?cacert=FILE&cert=FILE&key=FILE.",
      );
    const [, login = "", password = ""] = /^([^:]*):?(.*)/.exec(user) ?? [];
    this.#login =
      user === ""
        ? undefined
        : reading("The user in the URL", () => ({
            name: decodeURIComponent(login),
            password: decodeURIComponent(password),
          }));
    const files = Object.entries(tlsOptions).flatMap(([key, option]) =>
      query.getAll(key).map((path) => [option, readKeyFile(path)]),
    );
    this.#transport = protocol === "https" ? https : http;
    this.#agent = new this.#transport.Agent({
      keepAlive: true,
      ...(Object.fromEntries(files) as https.AgentOptions),
    });
  }

  async head(): Promise<Head | undefined> {
    const { kvs: [found] = [] } = await this.#read<Range>("kv/range", { key: base64(`${this.#prefix}head`) });
    return found && (JSON.parse(Buffer.from(found.value, "base64").toString()) as Head);
  }

  async commit(expected: Head | "none" | "any", { head, puts, deletes }: Transaction): Promise<boolean> {
    const key = base64(`${this.#prefix}head`);
    const comparison =
      typeof expected === "object"
        ? { target: "VALUE", value: base64(canonicalJson({ ...expected })) }
        : { target: "CREATE", create_revision: 0 };
    const success = [
      { request_put: { key, value: base64(canonicalJson({ ...head })) } },
      ...deletes.map(([first, last]) => ({
        request_delete_range: { key: this.#key(first), range_end: this.#key(last, "\0") },
      })),
      ...puts.map(({ file, part, at, length, bytes }) => {
        const value = Buffer.allocUnsafe(headerBytes + bytes.length);
        value.writeUIntBE(at, 0, 6);
        value.writeUInt32BE(length, 6);
        value.set(bytes, headerBytes);
        return { request_put: { key: this.#key([file, part]), value: value.toString("base64") } };
      }),
    ];
    const compare = expected === "any" ? [] : [{ key, ...comparison }];
    return (await this.#call<{ succeeded?: boolean }>("kv/txn", { compare, success })).succeeded === true;
  }

  async parts(after: PartKey, limit: number): Promise<readonly Part[]> {
    const { kvs = [] } = await this.#read<Range>(
      "kv/range",
      { key: this.#key(after, "\0"), range_end: base64(`${this.#prefix}parts0`), limit },
      answerMs.most,
    );
    return kvs.map(({ key, value }) => {
      const [file = 0, part = 0] = atob(key).split("/").slice(-2).map(Number);
      const bytes = Buffer.from(value, "base64");
      return {
        file,
        part,
        at: bytes.readUIntBE(0, 6),
        length: bytes.readUInt32BE(6),
        bytes: bytes.subarray(headerBytes),
      };
    });
  }

  /** Old revisions count until etcd compacts them. */
  async room(): Promise<number> {
    const { dbSize, dbSizeInUse = dbSize } = await this.#read<{ dbSize: string; dbSizeInUse?: string }>(
      "maintenance/status",
      {},
    );
    return quotaShare * this.#quota - Number(dbSizeInUse);
  }

  async close(): Promise<void> {
    this.#agent.destroy();
  }

  /** Keys sort as their numbers do. */
  #key(key: PartKey, end = ""): string {
    return base64(
      `${this.#prefix}parts/${key.map((number) => String(number).padStart(16, "0")).join("/")}${end}`,
    );
  }

  /** Asks each member once. */
  async #read<Answer>(
    path: string,
    body: object,
    timeoutMs?: number,
    left: number = this.#members.length,
  ): Promise<Answer> {
    return this.#call<Answer>(path, body, timeoutMs).catch(async (error: QuorateError) => {
      if (error.code !== "CANNOT_CONNECT" || left <= 1) throw error;
      return this.#read(path, body, timeoutMs, left - 1);
    });
  }

  async #call<Answer>(path: string, body: object, timeoutMs: number = this.#answerMs): Promise<Answer> {
    const [turn, hadToken] = [this.#turn, this.#token !== undefined];
    try {
      if (this.#login !== undefined)
        this.#token ??= (
          await this.#post<{ token: string }>("auth/authenticate", this.#login, answerMs.most)
        ).token;
      const answer = await this.#post<Answer>(path, body, timeoutMs);
      this.#answerMs = Math.max(answerMs.least, this.#answerMs * 0.95);
      return answer;
    } catch (error) {
      if (error instanceof QuorateError) throw error;
      if (hadToken && /auth token|revision of auth/.test(thrownMessage(error)))
        return this.#call(path, body, timeoutMs);
      if (turn === this.#turn) this.#turn += 1;
      if ((error as Error).name === "AbortError")
        this.#answerMs = Math.min(answerMs.most, 1.5 * this.#answerMs);
      const why =
        (error as Error).name === "AbortError"
          ? "no answer in time"
          : thrownMessage(error) || (error as NodeJS.ErrnoException).code;
      throw notDone(
        "CANNOT_CONNECT",
        `${this.name}: ${why}.`,
        /SSL|TLS|certificate/i.test(why ?? "")
          ? "Check cacert, cert and key in the URL, and whether it needs etcd:// or etcds://."
          : "Check that etcd runs there, and has a leader.",
        error,
      );
    }
  }

  async #post<Answer>(path: string, body: object, timeoutMs: number): Promise<Answer> {
    const url = `${this.#members[this.#turn % this.#members.length]}/v3/${path}`;
    const headers = this.#token === undefined ? {} : { authorization: this.#token };
    const signal = AbortSignal.timeout(Math.ceil(timeoutMs));
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      this.#transport
        .request(url, { method: "POST", agent: this.#agent, headers, signal }, resolve)
        .on("error", reject)
        .end(JSON.stringify(body));
    });
    const text = (await buffer(response)).toString();
    if (response.statusCode === 200) return JSON.parse(text) as Answer;
    const why =
      /"message": ?"([^"]*)/.exec(text)?.[1] ??
      `status ${response.statusCode} ${text.slice(0, 200).replaceAll(/\p{C}/gu, " ")}`.trim();
    if (why.includes("database space exceeded"))
      throw notDone(
        "DISK_FULL",
        `${this.name}: ${why}.`,
        "Compact and defragment etcd, and disarm its alarm.",
      );
    if (/permission denied|authentication|user name|CommonName|too large|too many operations/.test(why))
      throw notDone(
        "DENIED",
        `${this.name}: ${why}.`,
        "docs/database.md has the rights and limits that Quorate needs.",
      );
    // A token ends after a while.
    this.#token = undefined;
    throw new Error(why);
  }
}

function readKeyFile(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw badOption(
      `Cannot read a file that the URL names: ${thrownMessage(error)}.`,
      "Check cacert, cert and key.",
    );
  }
}
