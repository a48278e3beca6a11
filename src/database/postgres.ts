/**
 * A data folder in two tables. Each transaction is one statement without session state, so connection poolers work.
 *
 * We measured parts without compression, and with lz4: either gains at most 4 %. Smaller batches only make more transactions.
 */
import pg from "pg";
import { notDone, QuorateError } from "../core/errors.ts";
import { answerTimer } from "../platform/timer.ts";
import type { Engine, Head, Part, PartKey, Transaction } from "./engine.ts";
import { type DatabaseUrl, escaped, readKeyFile } from "./url.ts";
import { leaseMs as usualLeaseMs } from "./writer.ts";
import { badOption, shown } from "../core/arguments.ts";

/** `docs/database.md` has the same text, for those who create the tables themselves. */
export const schema = `CREATE TABLE IF NOT EXISTS quorate_heads (
  folder text PRIMARY KEY, epoch bigint NOT NULL, number bigint NOT NULL, writer text NOT NULL, replica text NOT NULL,
  address text NOT NULL, lease_ms integer NOT NULL, generation integer NOT NULL, stopped text NOT NULL,
  has_keys boolean NOT NULL
) WITH (fillfactor = 10);
CREATE TABLE IF NOT EXISTS quorate_parts (
  folder text, file bigint, part bigint, at bigint NOT NULL, length integer NOT NULL, bytes bytea NOT NULL,
  PRIMARY KEY (folder, file, part)
);`;

const columns = "epoch, number, writer, replica, address, lease_ms, generation, stopped, has_keys";
const values = "$2, $3, $4, $5, $6, $7, $8, $9, $10";
/**
 * We must not acknowledge what the server has not synced. Stricter settings stay as they are. Only a warning tells that a standby
 * has not confirmed the commit, so we ask for warnings.
 */
const returning = `RETURNING CASE current_setting('synchronous_commit') WHEN 'off' THEN set_config('synchronous_commit', 'on', true) END,
  set_config('client_min_messages', 'warning', true)`;
/** Each read tells whether a standby answers it: behind one name or pooler, the next query may reach another server. */
const server = "pg_is_in_recovery() AS is_standby";
/** Row-level security without a policy hides all rows, with no error. */
const hidesRows = (table: string): string =>
  `row_security_active('${table}') AND NOT EXISTS (SELECT FROM pg_policy WHERE polrelid = '${table}'::regclass) AS is_hidden`;
/** And `search_path` skips a schema that we may not use, although we have rights to the tables in it. */
const hidesTables = `EXISTS (SELECT FROM pg_class WHERE relname = 'quorate_heads'
  AND has_table_privilege(oid, 'UPDATE') AND NOT has_schema_privilege(relnamespace, 'USAGE')) AS is_hidden`;
const undefinedTable = "42P01";
/** Another replica has just created the tables. */
const duplicates = new Set(["23505", "42P07", "42710"]);
/** A prepared statement is missing, or there twice: a pooler has given us another connection. */
const poolerErrorCodes = new Set(["26000", "42P05"]);
/** Refusals of a connection that only their text tells apart: node-postgres gives them no code, and PgBouncer one for most errors. */
const refusedLogin =
  /SASL|SSL|certificate|authentication failed|no such (user|database)|unsupported startup parameter/;
const answerMsMax = 5000;
/** Below `answerMsMax`, so that only a stall keeps our timer from firing before the one of node-postgres. */
const lateMs = 4000;
const stillMsMax = 2 * usualLeaseMs;

type Parameter = boolean | string | number | readonly number[] | Uint8Array;
/** A key that no part follows has one row, without a text. */
type PartRow = Omit<Part, "bytes"> & { readonly key: number; readonly text: string | null };

export class Postgres implements Engine {
  readonly name: string;
  readonly limits: Engine["limits"] = { bytes: 4 * 2 ** 20, operations: 10_000 };
  readonly #folder: string;
  readonly #address: string;
  readonly #options: URLSearchParams;
  #pool: pg.Pool;
  /**
   * The connection of the last transaction, if no query came since. The pool would hand it out only in a later tick, after the
   * agent has applied what was decided. Keeping it lets Postgres work in parallel.
   */
  #kept: pg.PoolClient | undefined;
  #mayPrepare = true;
  /** The number of the last head that we read, and since when these connections have shown it. */
  #seen = { number: 0, sinceMs: 0 };
  /** Connections whose commit was told to stop waiting for a synchronous standby. Postgres only warns, and reports success. */
  readonly #unconfirmed = new WeakSet<pg.PoolClient>();

  /** Throws `BAD_OPTION`. */
  constructor({ user, hosts, path, query, folder, name }: DatabaseUrl) {
    this.name = name;
    this.#folder = folder;
    if (hosts.includes(",") || (hosts !== "" && !URL.canParse(`postgres://${hosts}`)))
      throw badOption(
        "The database's URL has a wrong host or port.",
        "Name one host, the primary, as in db.example.com:5432.",
      );
    adaptTls(query);
    // Without it, a query that we gave up would keep its connection on the server for as long as a table is locked.
    if (!query.has("lock_timeout")) query.set("lock_timeout", String(answerMsMax));
    // With a blank or a stray `%`, node-postgres would encode our options twice. And it needs a path if there is no host.
    this.#address = `postgres://${user === "" ? "" : `${user}@`}${hosts}${escaped(path) || "/"}`;
    this.#options = query;
    this.#pool = this.#newPool();
  }

  async head(): Promise<Head | undefined> {
    const [row] = await this.#read<Record<string, string>>(
      `SELECT ${columns}, is_standby, ${hidesRows("quorate_heads")} FROM ${server} LEFT JOIN quorate_heads ON folder = $1`,
      [this.#folder],
    );
    if (row === undefined || row["epoch"] === null) return undefined;
    const {
      epoch,
      number,
      writer = "",
      replica = "",
      address = "",
      lease_ms: leaseMs,
      generation,
      stopped = "",
    } = row;
    this.#reconnectIfHeadUnchanged(Number(number));
    return {
      epoch: Number(epoch),
      number: Number(number),
      writer,
      replica,
      address,
      leaseMs: Number(leaseMs),
      generation: Number(generation),
      stopped,
      hasKeys: Boolean(row["has_keys"]),
    };
  }

  async commit(expected: Head | "none" | "any", { head, puts, deletes }: Transaction): Promise<boolean> {
    const { epoch, number, writer, replica, address, leaseMs, generation, stopped } = head;
    const parameters: Parameter[] = [
      this.#folder,
      epoch,
      number,
      writer,
      replica,
      address,
      leaseMs,
      generation,
      stopped,
      head.hasKeys,
    ];
    const given = (value: Parameter, type: string): string => `$${parameters.push(value)}::${type}`;
    const lists = (...all: readonly number[][]): string =>
      `unnest(${all.map((list) => given(list, "bigint[]")).join(", ")})`;
    const insert = `INSERT INTO quorate_heads (folder, ${columns}) VALUES ($1, ${values}) ON CONFLICT (folder) DO`;
    const first =
      typeof expected === "object"
        ? `UPDATE quorate_heads SET (${columns}) = (${values}) WHERE folder = $1 AND epoch = ${given(expected.epoch, "bigint")} AND number = ${given(expected.number, "bigint")} AND writer = ${given(expected.writer, "text")}`
        : `${insert} ${expected === "none" ? "NOTHING" : `UPDATE SET (${columns}) = (${values})`}`;
    const steps = [`head AS (${first} ${returning})`];
    if (deletes.length > 0) {
      const bounds = deletes.map(([from, to]) => [...from, ...to]);
      const ranges = lists(...[0, 1, 2, 3].map((column) => bounds.map((row) => row[column]!)));
      // Without BETWEEN, the planner scans the whole table for two to six ranges.
      steps.push(`deleted AS (DELETE FROM quorate_parts p USING head, ${ranges} AS d (a, b, y, z)
        WHERE p.folder = $1 AND p.file BETWEEN a AND y AND (p.file, p.part) >= (a, b) AND (p.file, p.part) <= (y, z))`);
    }
    if (puts.length > 0) {
      // All bytes go as one parameter: in an array they would be sent as hexadecimal text.
      const bytes = given(Buffer.concat(puts.map((put) => put.bytes)), "bytea");
      const fields = (["file", "part", "at", "length"] as const).map((field) =>
        puts.map((put) => put[field]),
      );
      let end = 1;
      const sizes = puts.map((put) => put.bytes.length);
      const starts = sizes.map((size) => (end += size) - size);
      const rows =
        puts.length === 1
          ? `${fields.map(([only]) => given(only!, "bigint")).join(", ")}, ${bytes} FROM head`
          : `file, part, at, length, substr(${bytes}, start::int, size::int)
            FROM head, ${lists(...fields, starts, sizes)} AS n (file, part, at, length, start, size)`;
      steps.push(`put AS (INSERT INTO quorate_parts (folder, file, part, at, length, bytes) SELECT $1, ${rows}
        ON CONFLICT (folder, file, part) DO UPDATE SET bytes = excluded.bytes)`);
    }
    // Prepare the common statement: planning takes as long as running it. Postgres caches the plan only without arrays.
    const name =
      typeof expected === "object" && deletes.length === 0 && puts.length === 1 ? "quorate_put_3" : undefined;
    if (typeof expected !== "object") await this.#create();
    const text = `WITH ${steps.join(", ")} SELECT 1 FROM head`;
    return (await this.#query(text, parameters, { name })).length > 0;
  }

  async parts(after: readonly PartKey[], count: number): Promise<readonly (readonly Part[])[]> {
    // Bytes come as text. Base64 is a third shorter than the usual hexadecimal, and quicker to decode. The limit comes first, since without
    // statistics Postgres would encode all later rows for each page.
    const rows = await this.#read<PartRow>(
      `SELECT key::int, file::float8, part::float8, at::float8, length, encode(bytes, 'base64') AS text, ${server},
         ${hidesRows("quorate_parts")}
       FROM unnest($2::bigint[], $3::bigint[]) WITH ORDINALITY AS k (a, b, key) LEFT JOIN LATERAL (
         SELECT * FROM quorate_parts WHERE folder = $1 AND (file, part) > (a, b) ORDER BY file, part LIMIT $4
       ) p ON true`,
      [this.#folder, after.map(([file]) => file), after.map(([, part]) => part), count],
    );
    const pages = after.map((): Part[] => []);
    // We sort here: Postgres would sort the encoded bytes along, on its disk.
    rows.sort((a, b) => a.file - b.file || a.part - b.part);
    for (const { key, text, file, part, at, length } of rows)
      if (text !== null) pages[key - 1]!.push({ file, part, at, length, bytes: Buffer.from(text, "base64") });
    return pages;
  }

  /** Postgres does not report its free space. */
  async room(): Promise<number> {
    return Infinity;
  }

  async close(): Promise<void> {
    this.#kept?.release();
    this.#kept = undefined;
    // Not awaited: `end` waits for queries, which may hang until their timeout.
    if (!this.#pool.ending) this.#pool.end().catch(() => {});
  }

  /** An old primary may stay up after a failover. A process that only reads gets no error there, and would never hear of the next replica. */
  #reconnectIfHeadUnchanged(number: number): void {
    const nowMs = performance.now();
    if (number === this.#seen.number) {
      if (nowMs - this.#seen.sinceMs < stillMsMax || this.#pool.ending) return;
      this.#replacePool();
    }
    this.#seen = { number, sinceMs: nowMs };
  }

  #replacePool(): void {
    this.#pool.end().catch(() => {});
    this.#pool = this.#newPool();
  }

  #newPool(): pg.Pool {
    const pool = new pg.Pool({
      connectionString: `${this.#address}?${this.#options.toString()}`,
      fallback_application_name: "quorate",
      // One for transactions, and one to load files beside them.
      max: 2,
      connectionTimeoutMillis: answerMsMax,
      query_timeout: answerMsMax,
      allowExitOnIdle: true,
    });
    // An idle connection has broken. The pool makes another.
    pool.on("error", () => {});
    // The pool does not handle errors of a checked-out connection. Its query gets the error.
    pool.on("connect", (client) => {
      client.on("error", () => {});
      client.on("notice", ({ routine }) => routine === "SyncRepWaitForLSN" && this.#unconfirmed.add(client));
    });
    return pool;
  }

  /** Connects again without an optional setting that the server refuses. */
  async #connect(): Promise<pg.PoolClient> {
    const pool = this.#pool;
    try {
      return await pool.connect();
    } catch (error) {
      if (pool === this.#pool) {
        if (pool.ending || !dropRefused(this.#options, (error as Error).message)) throw error;
        this.#replacePool();
      }
      return this.#connect();
    }
  }

  /** Creates the tables only if one is missing: even `IF NOT EXISTS` needs the right to create. */
  async #create(): Promise<void> {
    const [found] = await this.#query(
      "SELECT 1 WHERE to_regclass('quorate_heads') IS NOT NULL AND to_regclass('quorate_parts') IS NOT NULL",
      [],
    );
    if (found !== undefined) return;
    await this.#pool.query(schema).catch((error: pg.DatabaseError) => {
      if (!duplicates.has(error.code ?? "")) throw this.#failure(error);
    });
  }

  /** After a stall of this process, node-postgres times out before it reads the waiting answer. So we ask once more. */
  async #read<Row extends object>(text: string, parameters: Parameter[]): Promise<Row[]> {
    const lateAtMs = performance.now() + lateMs;
    let hasWaited = false;
    const timer = answerTimer(lateMs, () => (hasWaited = true));
    return this.#query<Row>(text, parameters)
      .finally(() => timer.clear())
      .catch(async (error: unknown) => {
        if (hasWaited || performance.now() < lateAtMs) throw error;
        return this.#query<Row>(text, parameters);
      });
  }

  /** A read returns no rows if the primary lacks the tables. Drops the connection on failure, so that the next one looks the name up again. */
  async #query<Row extends object>(
    text: string,
    parameters: Parameter[],
    transaction?: { readonly name: string | undefined },
  ): Promise<Row[]> {
    let client = this.#kept;
    this.#kept = undefined;
    try {
      const connected = (client ??= await this.#connect());
      const name = this.#mayPrepare ? transaction?.name : undefined;
      const { rows } = await client
        .query<Row>({ text, values: parameters, ...(name && { name }) })
        .catch(async (error: pg.DatabaseError) => {
          if (error.code !== undefinedTable || transaction !== undefined) throw error;
          return connected.query<Row>(
            `SELECT * FROM (SELECT ${server}, ${hidesTables}) causes WHERE is_standby OR is_hidden`,
          );
        });
      // We could never take over there, and its lag would look like a rollback.
      if (rows.some((row) => "is_standby" in row && row.is_standby))
        throw notDone("CANNOT_CONNECT", `${this.name} is a read-only standby.`, "Name the primary.");
      // This would look as if the folder were gone.
      if (rows.some((row) => "is_hidden" in row && row.is_hidden))
        throw notDone(
          "DENIED",
          `${this.name} hides its tables from this user.`,
          "Grant USAGE on their schema. Turn their row-level security off, or add a policy.",
        );
      if (this.#unconfirmed.has(client))
        throw new Error("its synchronous standby has not confirmed the commit");
      const isWanted = this.#pool.ending || this.#pool.waitingCount > 0;
      if (transaction === undefined || isWanted || this.#kept !== undefined) client.release();
      else this.#kept = client;
      return rows;
    } catch (error) {
      client?.release(true);
      if (error instanceof QuorateError) throw error;
      const { code = "" } = error as pg.DatabaseError;
      // The writer retries, without prepared statements from now on.
      if (poolerErrorCodes.has(code)) this.#mayPrepare = false;
      throw this.#failure(error as pg.DatabaseError);
    }
  }

  #failure(error: pg.DatabaseError): QuorateError {
    const { code = "" } = error;
    const message = `${this.name}: ${error.message.replace(/^SASL.*must be a.* string$/, "it wants a password") || code}.`;
    if (code === "53100") return notDone("DISK_FULL", message, "Make room on the database's disk.", error);
    // Postgres would say that it cannot execute SELECT, which is the last step of our writes.
    if (code === "25006")
      return notDone(
        "CANNOT_CONNECT",
        `${this.name} is read-only.`,
        "Name the primary, and let it take writes.",
        error,
      );
    // A login, a database or a right is missing.
    if ((/^(28|3D|3F|42)/.test(code) && !poolerErrorCodes.has(code)) || refusedLogin.test(error.message))
      return notDone(
        "DENIED",
        message,
        "Check the URL and the user's rights: docs/database.md has what Quorate needs.",
        error,
      );
    return notDone("CANNOT_CONNECT", message, "Check that Postgres runs there, and takes writes.", error);
  }
}

/** node-postgres ignores what it does not know, and would connect without TLS or without a check. */
function refuseIgnoredTls(query: URLSearchParams): void {
  const understood = /^ssl(mode|cert|key|rootcert|negotiation|)=/;
  // It ignores these too, but that skips no check. Node's own minimum is TLS 1.2.
  const harmless = /^(ssl(sni|compression|password)=|ssl_min_protocol_version=TLSv1\.2$)/;
  // Hosted databases hand out URLs with `channel_binding` beside `sslmode`.
  const asksForTls = (key: string, value: string): boolean =>
    /ssl|tls/i.test(key) || (key === "channel_binding" && value === "require" && !query.has("sslmode"));
  for (const [key, value] of query) {
    const option = `${key}=${value}`;
    if (asksForTls(key, value) && !understood.test(option) && !harmless.test(option))
      throw badOption(
        `The database's URL has the option ${shown(key)}, which would be ignored.`,
        "Remove it. Use sslmode, sslrootcert, sslcert and sslkey.",
      );
  }
  const modes = query.has("sslmode") ? query.getAll("sslmode") : [process.env["PGSSLMODE"] ?? ""];
  // We don't show the value: after a wrong separator, it may hold a password.
  if (modes.some((mode) => !/^(disable|allow|prefer|require|verify-(ca|full)|no-verify|)$/.test(mode)))
    throw badOption("sslmode or PGSSLMODE has a wrong value.", "Use verify-full, for example.");
}

/** Rewrites the URL's options for TLS as node-postgres needs them. Throws `BAD_OPTION`. */
function adaptTls(query: URLSearchParams): void {
  refuseIgnoredTls(query);
  const mode = query.getAll("sslmode").join();
  const { PGSSLROOTCERT } = process.env;
  if (PGSSLROOTCERT && /^(require|verify-)/.test(mode) && !query.has("sslrootcert")) {
    if (PGSSLROOTCERT !== "system") readKeyFile("PGSSLROOTCERT", PGSSLROOTCERT);
    query.set("sslrootcert", PGSSLROOTCERT);
  }
  if (query.getAll("sslrootcert").join() === "system") {
    // Anyone can get a certificate from a public authority, so psql insists on checking the name.
    if (mode !== "" && mode !== "verify-full")
      throw badOption(
        "sslrootcert=system, or PGSSLROOTCERT=system, needs sslmode=verify-full.",
        "Use that mode.",
      );
    query.delete("sslrootcert");
    query.set("sslmode", "verify-full");
  }
  for (const [key, file] of query)
    if (/^ssl(cert|key|rootcert)$/.test(key) && file !== "") readKeyFile(key, file);
  // node-postgres takes any other word for a yes, and then throws where nobody can catch it.
  if (query.getAll("ssl").join() === "false") query.set("ssl", "0");
  const isOverridden = ["sslmode", "sslcert", "sslkey", "sslrootcert"].some((key) => query.get(key));
  if (!isOverridden && query.getAll("ssl").some((value) => !/^(true|1|0|no-verify|)$/.test(value)))
    throw badOption(
      "The database's URL has a wrong value for ssl.",
      "Use sslmode, as in sslmode=verify-full.",
    );
  // node-postgres does not know `allow`, and would check the certificate. We keep that check if other options may ask for it.
  const isAlone = !query.has("ssl") && !query.has("sslrootcert");
  if (isAlone && mode === "allow") query.set("sslmode", "prefer");
  // So `sslmode` means what it does for psql. But node-postgres then ignores its own `no-verify`.
  if (!query.has("uselibpqcompat")) query.set("uselibpqcompat", String(!isAlone || mode !== "no-verify"));
}

/** Poolers refuse `lock_timeout`. And psql changes between plain text and TLS with these modes, but node-postgres does not. */
function dropRefused(options: URLSearchParams, message: string): boolean {
  if (message.includes("lock_timeout") && options.has("lock_timeout")) {
    options.delete("lock_timeout");
    return true;
  }
  // The URL's `ssl` outranks the variable.
  const mode = options.get("sslmode") ?? (options.has("ssl") ? undefined : process.env["PGSSLMODE"]);
  const mayBeginTls =
    (mode ?? "allow") === "allow" && ![...options.keys()].some((key) => key.startsWith("ssl"));
  if (mayBeginTls && /no encryption|SSL off|SSL.* required|sslmode=require/.test(message)) {
    options.set("sslmode", "prefer");
    return true;
  }
  if (!message.includes("does not support SSL") || (mode !== "prefer" && mode !== "allow")) return false;
  options.set("sslmode", "disable");
  return true;
}
