/** Agent addresses: `host:port`, with an IPv6 host in brackets. People may also give the URL `http://host:port`. */
import { isIP } from "node:net";
import { badOption, shown } from "../core/arguments.ts";
import { notDone, type QuorateError } from "../core/errors.ts";
import { limits } from "../core/limits.ts";

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** Throws `BAD_OPTION`. Port 0 means any free port, and is valid only for listening. */
export function parseAddress(address: string, what = "address"): HostPort {
  if (typeof address !== "string")
    throw badOption(`The ${what} is ${shown(address)}.`, "Give host:port, like 127.0.0.1:7400.");
  if (Buffer.byteLength(address) > limits.addressBytesMax)
    throw badOption(
      `The ${what} is longer than ${limits.addressBytesMax} bytes.`,
      "Give host:port, like 127.0.0.1:7400.",
    );
  const place = address.replace(/^https?:\/\/([^/]+)\/?$/i, "$1");
  const bracketed = /^\[([^\]]+)\]:(\d{1,5})$/.exec(place);
  const plain = /^([^:[\]/\\\s]+):(\d{1,5})$/.exec(place);
  const match = bracketed ?? plain;
  const host = match?.[1];
  const port = Number(match?.[2]);
  if (host === undefined || port > 65_535 || (bracketed !== null && isIP(host) !== 6)) {
    throw badOption(
      `The ${what} ${shown(address)} is not host:port.`,
      "Write it like 127.0.0.1:7400 or [::1]:7400.",
    );
  }
  return { host, port };
}

export function formatAddress({ host, port }: HostPort): string {
  return isIP(host) === 6 ? `[${host}]:${port}` : `${host}:${port}`;
}

/** The 4 or 16 bytes of an IP address; undefined for a name, and for an address with a zone (`fe80::1%eth0`), which means nothing on other machines. */
export function ipBytes(host: string): Uint8Array | undefined {
  if (isIP(host) === 4) return Uint8Array.from(host.split("."), Number);
  if (isIP(host) !== 6 || host.includes("%")) return undefined;
  // The host of a URL always has the shortest form, in hexadecimal groups.
  const [before = "", after = ""] = new URL(`http://[${host}]`).hostname.slice(1, -1).split("::");
  const [first, last] = [groupsOf(before), groupsOf(after)];
  const zeros = "0000".repeat(8 - first.length - last.length);
  return new Uint8Array(Buffer.from(first.join("") + zeros + last.join(""), "hex"));
}

function groupsOf(part: string): string[] {
  return part === "" ? [] : part.split(":").map((group) => group.padStart(4, "0"));
}

export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || (isIP(host) === 4 && host.startsWith("127."));
}

/** Whether it means all interfaces. Valid for listening, but not for connecting. */
export function isEverywhere({ host }: HostPort): boolean {
  return host === "0.0.0.0" || host === "::";
}

/** Whether {@link dialAddress} accepts it. */
export function isDialAddress(address: string): boolean {
  try {
    dialAddress(address, "address");
    return true;
  } catch {
    return false;
  }
}

/** Parses an address to connect to, so port 0 is invalid. Throws `BAD_OPTION`. */
export function dialAddress(address: string, what: string): HostPort {
  const parsed = parseAddress(address, what);
  if (parsed.port > 0) return parsed;
  throw badOption(
    `The ${what} ${address} has port 0, where nobody can be reached.`,
    "Port 0 stands for any free one where an agent listens: give the one that it got.",
  );
}

/** Whether we may connect there. Without keys only this machine is allowed, where no one else can read or change the traffic. */
export function isWithinReach({ host }: HostPort, credentials: object | undefined): boolean {
  return credentials !== undefined || isLoopback(host);
}

/** Whether an agent with these credentials (or none) may connect to an address that another agent reported. */
export function isReachable(address: string, credentials: object | undefined): boolean {
  return isDialAddress(address) && isWithinReach(parseAddress(address), credentials);
}

/** Throws `DENIED` if the address is on another machine and there are no keys. */
export function requireReach(at: HostPort, credentials: object | undefined, what: string): void {
  if (!isWithinReach(at, credentials)) throw beyondReach(at, what);
}

export function beyondReach(at: HostPort, what: string): QuorateError {
  return notDone(
    "DENIED",
    `The ${what} ${formatAddress(at)} is beyond this machine, and there are no keys.`,
    "What leaves the machine is encrypted, and both sides prove who they are. Make keys with `quorate keys`, where those of the others were made, and name them with `keys` or --keys. Without any, use 127.0.0.1.",
  );
}
