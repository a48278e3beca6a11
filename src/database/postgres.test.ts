/** Goal: a read outlasts a stall of this process, and a demand for TLS. Method: connections fail in simulated time. */
import pg from "pg";
import { expect, onTestFinished, test, vi } from "vitest";
import { openEngine } from "./url.ts";

test.each([
  ["repeats a read once if it fails after a stall", { waitsMs: 0, stallsMs: 12_000 }, 2],
  ["does not repeat a read that has waited for its whole timeout", { waitsMs: 5000, stallsMs: 0 }, 1],
  ["does not repeat a read that fails at once", { waitsMs: 0, stallsMs: 0 }, 1],
])("Postgres %s", async (_, { waitsMs, stallsMs }, count) => {
  const engine = await openEngine("postgres://127.0.0.1:26999/unused");
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  let nowMs = 0;
  using _now = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  using connect = vi.spyOn(pg.Pool.prototype, "connect").mockImplementation(() => {
    vi.advanceTimersByTime(waitsMs);
    nowMs += waitsMs + stallsMs;
    throw new Error("Connection terminated due to connection timeout");
  });
  await expect(engine.head()).rejects.toMatchObject({ code: "CANNOT_CONNECT" });
  await expect(engine.parts([[0, 0]], 1)).rejects.toMatchObject({ code: "CANNOT_CONNECT" });
  expect(connect).toHaveBeenCalledTimes(2 * count);
  await engine.close();
});

test.each([
  ["PgBouncer", "SSL required"],
  ["Neon", "connection is insecure (try using `sslmode=require`)"],
])("Postgres begins TLS when %s demands it, unless the URL forbids that", async (_, message) => {
  const modes: unknown[] = [];
  using _connect = vi.spyOn(pg.Pool.prototype, "connect").mockImplementation(function (this: pg.Pool) {
    modes.push(new URL(this.options.connectionString!).searchParams.get("sslmode"));
    throw new Error(message);
  });
  for (const options of ["", "?sslmode=disable"]) {
    const engine = await openEngine(`postgres://127.0.0.1:26999/unused${options}`);
    await expect(engine.head()).rejects.toThrow(message);
    await engine.close();
  }
  expect(modes).toEqual([null, "prefer", "disable"]);
});

test.each<[string, string[], Record<string, string>?]>([
  ["sslrootcert=system", []],
  ["sslrootcert=system&sslmode=verify-full", []],
  ["sslmode=no-verify", ["rejectUnauthorized"]],
  ["sslmode=no-verify&sslmode=verify-full", []],
  ["sslmode=no-verify&sslrootcert=package.json", ["ca"]],
  ["sslmode=require&channel_binding=require", ["rejectUnauthorized"]],
  ["sslmode=require", ["ca", "checkServerIdentity"], { PGSSLROOTCERT: "package.json" }],
  ["sslmode=verify-full&sslsni=1&sslcompression=0&ssl_min_protocol_version=TLSv1.2", []],
  ["ssl=true", [], { PGSSLMODE: "prefer" }],
])(
  "with %s, Postgres uses TLS and overrides these defaults: %j",
  async (options, overridden, variables = {}) => {
    for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
    onTestFinished(() => void vi.unstubAllEnvs());
    let ssl: unknown;
    using _connect = vi.spyOn(pg.Pool.prototype, "connect").mockImplementation(function (this: pg.Pool) {
      ({ ssl } = new pg.Client(this.options));
      throw new Error("The server does not support SSL connections");
    });
    const engine = await openEngine(`postgres://127.0.0.1:26999/unused?${options}`);
    await expect(engine.head()).rejects.toMatchObject({ code: "DENIED" });
    await engine.close();
    expect(ssl && Object.keys(ssl)).toEqual(overridden);
  },
);

test.each([
  "sslMode=require",
  "ssl-mode=require",
  "requiressl=1",
  "channel_binding=require",
  "sslmode=verify_full",
])("Postgres refuses %s, which node-postgres would ignore", async (option) => {
  await expect(openEngine(`postgres://127.0.0.1:26999/unused?${option}`)).rejects.toMatchObject({
    code: "BAD_OPTION",
  });
});

test("Postgres refuses a mistyped PGSSLMODE", async () => {
  vi.stubEnv("PGSSLMODE", "verify_full");
  onTestFinished(() => void vi.unstubAllEnvs());
  await expect(openEngine("postgres://127.0.0.1:26999/unused")).rejects.toThrow("PGSSLMODE");
});

test("Postgres refuses sslrootcert=system with a mode that checks no name", async () => {
  const opened = openEngine("postgres://127.0.0.1:26999/unused?sslrootcert=system&sslmode=require");
  await expect(opened).rejects.toThrow("verify-full");
});
