/** The URL of a data folder in a database: `postgres://user@host/database?folder=main`, `etcd://host:2379,other:2379?folder=main`. */
import { badOption, shown } from "../core/arguments.ts";
import type { Engine } from "./engine.ts";

export interface DatabaseUrl {
  /** In lower case. */
  readonly scheme: string;
  /** `user:password`, as written. */
  readonly user: string;
  readonly hosts: string;
  readonly path: string;
  /** Without `folder`. */
  readonly query: URLSearchParams;
  readonly folder: string;
  /** For messages: no password, and no options. */
  readonly name: string;
}

/** Any scheme counts, so that `mysql://…` is refused, and does not become a folder. */
export function isDatabaseUrl(data: unknown): data is `${string}://${string}` {
  return typeof data === "string" && /^\s*[a-z][a-z\d+]+:\/\//i.test(data);
}

/** Does no I/O but to load the engine's code. Rejects with `BAD_OPTION`. */
export async function openEngine(text: string): Promise<Engine> {
  // Not by `URL`, which takes no list of hosts.
  const [, given = "", user = "", hosts = "", path = "", search] =
    /^([^:]+):\/\/(?:([^/?]*)@)?([^/?]*)([^?]*)(.*)$/s.exec(text.trim()) ?? [];
  const [scheme, query] = [given.toLowerCase(), new URLSearchParams(search)];
  if (`${path}${search}`.includes("@") && hosts.includes(":") && user === "")
    throw badOption("The password in the database's URL has a / or a ? in it.", "Write them as %2F and %3F.");
  const folder =
    query.get("folder") ?? ((scheme.startsWith("etcd") && path.replaceAll(/^\/|\/$/g, "")) || "main");
  const isNamed = query.has("folder");
  query.delete("folder");
  if (!/^[\w.-]{1,64}$/.test(folder))
    throw badOption(
      `${shown(folder)} is no name for a folder in a database.`,
      "Use 1 to 64 letters, digits, dots, hyphens and underscores.",
    );
  const name = `${scheme}://${hosts}${path}${isNamed ? `?folder=${folder}` : ""}`;
  const url = { scheme, user, hosts, path, query, folder, name };
  if (scheme === "postgres" || scheme === "postgresql")
    return new (await import("./postgres.ts")).Postgres(url);
  if (scheme === "etcd" || scheme === "etcds") return new (await import("./etcd.ts")).Etcd(url);
  throw badOption(
    `A data folder can't be in ${scheme}://.`,
    "Give the path of a folder, or a URL with postgres://, etcd:// or etcds://.",
  );
}
