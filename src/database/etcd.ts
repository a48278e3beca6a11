/**
 * A data folder under `/quorate/FOLDER/` in etcd. We use four of its gRPC calls; the field numbers come from its `rpc.proto`.
 * Through its JSON gateway, a takeover with 100 MB takes 50 % longer.
 */
import { badOption, thrownMessage } from "../core/arguments.ts";
import { notDone, QuorateError } from "../core/errors.ts";
import { canonicalJson } from "../core/json.ts";
import type { Engine, Head, Part, PartKey, Transaction } from "./engine.ts";
import { GrpcClient, type Message, ProtobufMessage } from "./grpc.ts";
import { type DatabaseUrl, readKeyFile } from "./url.ts";

/** etcd's default `--quota-backend-bytes`. */
const quotaDefault = 2 ** 31;
/** The rest is headroom for heads, other users, and writes between two checks. */
const quotaShare = 0.8;
/** A member without a leader holds a request for 7 s. We time out sooner and try the next one, with a growing timeout. */
const answerMs = { least: 700, most: 10_000 };
/**
 * etcd holds a call until its log has reached the token's index. After a restore, that may be never. So we log in again once timeouts
 * have grown to this. Not sooner, because the logins of a hundred clients take a slow etcd several seconds more.
 */
const tokenDoubtMs = 3000;
const endedToken = /auth token|revision of auth|revision in header/;
const tlsOptions = { cacert: "ca", cert: "cert", key: "key" } as const;
/** A part's value begins with `at` (6 bytes) and `length` (4). */
const headerBytes = 10;
/** From this part on, a file counts as long: many more parts may follow it. */
const longFileParts = 256;

const range = { key: 1, end: 2, limit: 3 } as const;
const keyValue = { key: 1, value: 5 } as const;
const put = { key: 1, value: 2 } as const;
const operation = { range: 1, put: 2, deleteRange: 3 } as const;
const compare = { target: 2, key: 3, createRevision: 5, value: 7 } as const;
const targets = { create: 1, value: 3 } as const;
const txn = { compare: 1, success: 2 } as const;
const login = { name: 1, password: 2 } as const;
const answers = { kvs: 2, responses: 3, succeeded: 2, token: 2, dbSize: 3, dbSizeInUse: 9 } as const;

/** The parts after `key` and before `end`. */
interface KeyRange {
  readonly key: PartKey;
  readonly end?: PartKey | undefined;
}

interface Login {
  readonly done: Promise<void>;
  /** Whether further calls wait for this one. */
  isShared: boolean;
  isGreeted: boolean;
}

export class Etcd implements Engine {
  readonly name: string;
  /** By default etcd takes 1.5 MiB and 128 operations. */
  readonly limits: Engine["limits"] = { bytes: 2 ** 20, operations: 120 };
  readonly #prefix: string;
  readonly #members: readonly string[];
  readonly #quota: number;
  readonly #login: Message | undefined;
  readonly #client: GrpcClient;
  /** Why each member has failed since the last answer. */
  readonly #faults = new Map<string, string>();
  /** The last login at each member. */
  readonly #logins = new Map<string, Login>();
  /** Where a range has last met the folder's end. Few keys follow, so an open range from there is cheap. */
  #lastFile = Infinity;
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
      .map((host) => host.trim())
      .map((host) => `${protocol}://${host}${/:\d+$/.test(host) ? "" : ":2379"}`);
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
    const [, userName = "", password = ""] = /^([^:]*):?(.*)/.exec(user) ?? [];
    this.#login =
      user === ""
        ? undefined
        : { [login.name]: decodeURIComponent(userName), [login.password]: decodeURIComponent(password) };
    let files = tlsFilesOf(query);
    // Certificates are renewed while we run.
    this.#client = new GrpcClient(() => {
      try {
        files = tlsFilesOf(query);
      } catch {
        // The ones that we have may still work.
      }
      return files;
    });
  }

  async head(): Promise<Head | undefined> {
    const [found] = this.#within(
      await this.#read("KV/Range", { [range.key]: `${this.#prefix}head` }),
      answers.kvs,
    );
    if (found === undefined) return undefined;
    return headIn(found) ?? this.#damaged("its head");
  }

  async commit(expected: Head | "none" | "any", { head, puts, deletes }: Transaction): Promise<boolean> {
    const key = `${this.#prefix}head`;
    const comparison: Message =
      typeof expected === "object"
        ? {
            [compare.key]: key,
            [compare.target]: targets.value,
            [compare.value]: canonicalJson({ ...expected }),
          }
        : { [compare.key]: key, [compare.target]: targets.create, [compare.createRevision]: 0 };
    const success: Message[] = [
      { [operation.put]: { [put.key]: key, [put.value]: canonicalJson({ ...head }) } },
      ...deletes.map(([first, last]) => ({
        [operation.deleteRange]: { [range.key]: this.#key(first), [range.end]: `${this.#key(last)}\0` },
      })),
      ...puts.map(({ file, part, at, length, bytes }) => {
        const value = Buffer.allocUnsafe(headerBytes + bytes.length);
        value.writeUIntBE(at, 0, 6);
        value.writeUInt32BE(length, 6);
        value.set(bytes, headerBytes);
        return { [operation.put]: { [put.key]: this.#key([file, part]), [put.value]: value } };
      }),
    ];
    const request = { [txn.compare]: expected === "any" ? [] : [comparison], [txn.success]: success };
    return (await this.#call("KV/Txn", request)).number(answers.succeeded) === 1;
  }

  /**
   * etcd visits all keys of a range, whatever its limit. With 55,000 parts, open ranges of two standbys kept a core busy. So a range
   * ends in the next file that we know of, and we ask again only if that finds too little. Pages of short files stay open, because
   * one of them may span many files, and spares as many round trips.
   */
  async parts(after: readonly PartKey[], limit: number): Promise<readonly (readonly Part[])[]> {
    const files = after.map(([file]) => file).toSorted((a, b) => a - b);
    const asked = after.map((key): KeyRange => {
      const next = files.find((file) => file > key[0]) ?? key[0] + 1;
      const isClosed = key[0] < this.#lastFile && (limit <= 2 || key[1] >= longFileParts);
      return { key, end: isClosed ? [next, limit] : undefined };
    });
    const pages = await this.#pages(asked, limit);
    const again = asked.filter(({ end }, at) => end !== undefined && pages[at]!.length < Math.min(limit, 2));
    if (again.length === 0) return pages;
    const open = await this.#pages(
      again.map(({ key }) => ({ key })),
      limit,
    );
    return pages.map((page, at) => open[again.indexOf(asked[at]!)] ?? page);
  }

  async #pages(asked: readonly KeyRange[], limit: number): Promise<readonly (readonly Part[])[]> {
    const ranges = asked.map(({ key, end }) => ({
      [operation.range]: {
        [range.key]: `${this.#key(key)}\0`,
        [range.end]: end === undefined ? `${this.#prefix}parts0` : this.#key(end),
        [range.limit]: limit,
      },
    }));
    // A transaction that only reads goes through no log.
    const answer = await this.#read("KV/Txn", { [txn.success]: ranges }, answerMs.most);
    const pages = this.#within(answer, answers.responses)
      .flatMap((response) => this.#within(response, operation.range))
      .map((page) =>
        this.#within(page, answers.kvs).map((found) => partIn(found) ?? this.#damaged("a part of a file")),
      );
    for (const [at, page] of pages.entries()) {
      const { key, end } = asked[at]!;
      if (end === undefined && page.length < limit) this.#lastFile = page.at(-1)?.file ?? key[0];
    }
    return pages;
  }

  /** Old revisions count until etcd compacts them. Some releases tell their size only to the role `root`. */
  async room(): Promise<number | undefined> {
    const status = await this.#read("Maintenance/Status", {}).catch((error: QuorateError) => {
      if (!error.message.includes("permission denied")) throw error;
    });
    if (status === undefined) return undefined;
    return quotaShare * this.#quota - (status.number(answers.dbSizeInUse) || status.number(answers.dbSize));
  }

  async close(): Promise<void> {
    this.#client.close();
  }

  /** Zero-padded, so that keys sort numerically. */
  #key(key: PartKey): string {
    return `${this.#prefix}parts/${key.map((number) => String(number).padStart(16, "0")).join("/")}`;
  }

  #damaged(what: string): never {
    throw notDone(
      "DATA_CORRUPT",
      `${this.name}: ${what} under ${this.#prefix} is damaged.`,
      "Only Quorate may write there. Restore the database, or a backup of the group into another folder.",
    );
  }

  #within(message: ProtobufMessage, field: number): readonly ProtobufMessage[] {
    try {
      return message.all(field).map((bytes) => new ProtobufMessage(bytes));
    } catch (error) {
      throw notDone(
        "CANNOT_CONNECT",
        `${this.name}: its answer can't be read.`,
        "Check that etcd runs there.",
        error,
      );
    }
  }

  /** Retries on the next member, until each was tried once. An only member gets a second try, with a longer timeout. */
  async #read(
    path: string,
    body: Message,
    timeoutMs?: number,
    left: number = Math.max(2, this.#members.length),
  ): Promise<ProtobufMessage> {
    // A login may be slow, since etcd hashes the password. Wait for it if no other member is left.
    const loginMs = left <= 1 ? answerMs.most : undefined;
    return this.#call(path, body, timeoutMs, loginMs).catch(async (error: QuorateError) => {
      if (error.code !== "CANNOT_CONNECT" || left <= 1) throw error;
      return this.#read(path, body, timeoutMs, left - 1);
    });
  }

  async #call(
    path: string,
    body: Message,
    timeoutMs: number = this.#answerMs,
    loginMs: number = this.#answerMs,
  ): Promise<ProtobufMessage> {
    const [turn, hadToken] = [this.#turn, this.#token !== undefined];
    try {
      if (this.#login !== undefined && !hadToken) await this.#logIn(this.#login, loginMs);
      const answer = await this.#post(path, body, timeoutMs);
      this.#answerMs = Math.max(answerMs.least, this.#answerMs * 0.95);
      this.#faults.clear();
      return answer;
    } catch (error) {
      if (error instanceof QuorateError) throw error;
      if (hadToken && endedToken.test(thrownMessage(error)))
        return this.#call(path, body, timeoutMs, loginMs);
      if (turn === this.#turn) this.#turn += 1;
      const isLate = (error as Error).name === "AbortError";
      if (isLate) {
        this.#answerMs = Math.min(answerMs.most, 1.5 * this.#answerMs);
        if (Math.max(this.#answerMs, timeoutMs) > tokenDoubtMs) this.#token = undefined;
      }
      const why = isLate
        ? "no answer in time, so it hangs or has no leader"
        : thrownMessage(error) || (error as NodeJS.ErrnoException).code;
      const member = this.#members[turn % this.#members.length]!;
      this.#faults.set(member, `${this.#members.length > 1 ? `${member}: ` : ""}${why}`);
      const faults = [...this.#faults.values()].join("; ");
      throw notDone(
        "CANNOT_CONNECT",
        `${this.name}: ${faults}.`,
        /SSL|TLS|certificate/i.test(why ?? "")
          ? "Check cacert, cert and key in the URL, and whether it needs etcd:// or etcds://."
          : "Check that etcd runs there, has a leader, and whether it needs etcd:// or etcds://.",
        error,
      );
    }
  }

  /**
   * Calls share a login, and it goes on when they time out: etcd would hash the password of a cancelled one too, for about 75 ms.
   * If its connection is silent, the next call tries a new one.
   */
  async #logIn(body: Message, waitMs: number): Promise<void> {
    const member = this.#member;
    if (this.#logins.get(member)?.isShared !== true) this.#logins.set(member, this.#newLogin(body));
    const pending = this.#logins.get(member)!;
    const late = Promise.withResolvers<never>();
    const timer = setTimeout(() => {
      pending.isShared &&= pending.isGreeted;
      late.reject(new DOMException("", "AbortError"));
    }, waitMs);
    await Promise.race([pending.done, late.promise]).finally(() => clearTimeout(timer));
  }

  #newLogin(body: Message): Login {
    const done = this.#post("Auth/Authenticate", body, answerMs.most, () => (started.isGreeted = true))
      .then((answer) => void (this.#token = answer.bytes(answers.token).toString()))
      .finally(() => (started.isShared = false));
    const started: Login = { done, isShared: true, isGreeted: false };
    return started;
  }

  get #member(): string {
    return this.#members[this.#turn % this.#members.length]!;
  }

  async #post(
    path: string,
    body: Message,
    timeoutMs: number,
    onGreeted?: () => void,
  ): Promise<ProtobufMessage> {
    const metadata = this.#token === undefined ? {} : { token: this.#token };
    return this.#client
      .call(this.#member, `/etcdserverpb.${path}`, body, { timeoutMs, metadata, onGreeted })
      .catch((error: unknown) => this.#refused(error));
  }

  #refused(error: unknown): never {
    const why = thrownMessage(error);
    if (why.includes("database space exceeded"))
      throw notDone(
        "DISK_FULL",
        `${this.name}: ${why}.`,
        "Compact and defragment etcd, or raise its quota. Then disarm its alarm.",
      );
    if (/permission denied|authentication|user name|too large|larger than max|too many operations/.test(why))
      throw notDone(
        "DENIED",
        `${this.name}: ${why}.`,
        why.includes("not enabled")
          ? "Leave user and password out of the URL."
          : why.includes("password")
            ? "Check the user and the password in the URL."
            : "docs/database.md has the rights and limits that Quorate needs.",
      );
    // The token has expired: the next call logs in again.
    if (endedToken.test(why)) this.#token = undefined;
    throw error;
  }
}

/** Throws `BAD_OPTION`. */
function tlsFilesOf(query: URLSearchParams): object {
  const files = Object.entries(tlsOptions).flatMap(([key, option]) =>
    query.getAll(key).map((path) => [option, readKeyFile(key, path)]),
  );
  return Object.fromEntries(files) as object;
}

/** Undefined if the value is no head. With a missing generation, `recover` would take the folder for empty. */
function headIn(found: ProtobufMessage): Head | undefined {
  try {
    const head = JSON.parse(found.bytes(keyValue.value).toString()) as Head;
    const { epoch, number, leaseMs, generation, writer, address, stopped } = head;
    const hasTexts = [writer, address, stopped].every((text) => typeof text === "string");
    return hasTexts && [epoch, number, leaseMs, generation].every(Number.isFinite) ? head : undefined;
  } catch {
    return undefined;
  }
}

/** Undefined if the value is too short. */
function partIn(found: ProtobufMessage): Part | undefined {
  const [file = 0, part = 0] = found.bytes(keyValue.key).toString().split("/").slice(-2).map(Number);
  const bytes = found.bytes(keyValue.value);
  if (bytes.length < headerBytes) return undefined;
  return {
    file,
    part,
    at: bytes.readUIntBE(0, 6),
    length: bytes.readUInt32BE(6),
    bytes: bytes.subarray(headerBytes),
  };
}
