/** The URL of a data folder in a database: `postgres://user@host/database?folder=main`, `etcd://host:2379,other:2379?folder=main`. */
import { readFileSync } from "node:fs";
import { badOption, shown, thrownMessage } from "../core/arguments.ts";
import type { Engine } from "./engine.ts";

export interface DatabaseUrl {
  /** In lower case. */
  readonly scheme: string;
  /** `user:password`, with valid percent-encoding. */
  readonly user: string;
  readonly hosts: string;
  readonly path: string;
  /** Without `folder`. */
  readonly query: URLSearchParams;
  readonly folder: string;
  /** For messages: no password, and no options. */
  readonly name: string;
}

/** The options that hold names, secrets or paths. In any other, an `@` ends a password that was not encoded. */
const mayHoldAt = /^(?:user|password|host|options|\w*name|database|folder|ssl\w+|cacert|cert|key|passfile)$/i;

/** Also true for `mysql://…` and `host=… port=…`: mistaken for a path, they would give each machine its own locks. */
export function isDatabaseUrl(data: unknown): data is `${string}://${string}` {
  const url = /^\s*["']?(?:[a-z][\w+:=]+:\/\/|(?:postgres(?:ql)?|etcds?):\/)/i;
  const settings = /^\s*["']?(?:host|server|port|dbname|user)=\S+[ ;]+\w+=/i;
  return typeof data === "string" && (url.test(data) || settings.test(data));
}

/** Loads the engine's code, but does not connect. Rejects with `BAD_OPTION`. */
export async function openEngine(text: string): Promise<Engine> {
  const { scheme, user, hosts, path, query } = partsOf(text);
  const mistyped = [...query.keys()].find((key) => /^fo?ld/i.test(key) && key !== "folder");
  if (mistyped !== undefined)
    throw badOption(`The database's URL has the option ${shown(mistyped)}.`, "Did you mean folder?");
  const folder = query.get("folder") ?? ((scheme.startsWith("etcd") && path.slice(1)) || "main");
  const isNamed = query.has("folder");
  query.delete("folder");
  if (!/^[\w.-]{1,64}$/.test(folder))
    throw badOption(
      `${shown(folder)} is not a name for a folder in a database.`,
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

/** Reads the file that an option names. Throws `BAD_OPTION`. */
export function readKeyFile(option: string, path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw badOption(
      `Cannot read a file for the database's TLS: ${thrownMessage(error)}.`,
      `Check ${option}.`,
    );
  }
}

/** Encodes what people leave unencoded: blanks, `#`, and a `%` that begins no code. */
export function escaped(text: string): string {
  return text.replaceAll(/[ #]|%(?![\da-f]{2})/gi, encodeURIComponent);
}

/** Returns the text, not a boolean: the minifier drops a `decodeURIComponent` whose result is unused. */
function decoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined;
  }
}

function partsOf(text: string): Omit<DatabaseUrl, "folder" | "name"> {
  const bare = text
    .trim()
    .replace(/^(["'])(.*)\1$/s, "$2")
    .replace(/^jdbc:/i, "");
  // `URL` can't parse a list of hosts.
  const [, given = "", login = "", hosts = "", path = "", search = ""] =
    /^([\w+]+):\/\/(?:([^/?]*)@)?([^/?]*)([^?]*?)\/?(\?.*)?$/s.exec(bare) ?? [];
  const scheme = given.toLowerCase();
  const user = escaped(login);
  // As in libpq, a `+` is no space: passwords and paths have them. But in `options`, other programs write it for one.
  const withPlus = search.replaceAll(/[?&](?!options=)[^&]*/gi, (pair) => pair.replaceAll("+", "%2B"));
  const query = new URLSearchParams(
    [...new URLSearchParams(withPlus)].map(([key, value]): [string, string] => [
      /^folder$/i.test(key) ? "folder" : key,
      value,
    ]),
  );
  // We don't show the URL, since a part of its password may be anywhere.
  if (
    scheme === "" ||
    decoded(user) === undefined ||
    /[@&#=]/.test(hosts + path) ||
    [...query].some(([key, value]) => (key + value).includes("@") && !mayHoldAt.test(key)) ||
    (search.includes("@") && user === "" && /:\D/.test(hosts.replaceAll(/\[.*?\]/g, "")))
  )
    throw badOption(
      "The database's URL can't be read.",
      "Write postgres://user:password@host:5432/database?option=value. In a password, write / ? @ % as %2F %3F %40 %25.",
    );
  return { scheme, user, hosts, path, query };
}
