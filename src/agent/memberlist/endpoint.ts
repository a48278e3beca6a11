/** memberlist sends addresses as 4 or 16 bytes and a port. Here they are texts: `10.0.0.7:7946` or `[fd00::7]:7946`. */
import { MalformedError } from "../../core/errors.ts";
import type { Address } from "../../core/ids.ts";
import { ipBytes } from "../../platform/address.ts";

export interface Endpoint {
  /** 4 or 16 bytes. */
  readonly host: Uint8Array;
  readonly port: number;
}

/** Throws {@link MalformedError} unless the host is an IP address. Names have to be resolved before. */
export function endpointOf(address: Address): Endpoint {
  const at = address.lastIndexOf(":");
  const host = address.slice(0, at);
  const port = Number(address.slice(at + 1));
  const isBracketed = host.startsWith("[") && host.endsWith("]");
  const bytes = ipBytes(isBracketed ? host.slice(1, -1) : host);
  if (bytes?.length !== (isBracketed ? 16 : 4)) throw new MalformedError("not an IP address");
  return { host: bytes, port };
}

/** In the form that sockets use (RFC 5952), since addresses are compared as texts. */
export function addressOf({ host, port }: Endpoint): Address {
  if (port < 1 || port > 0xffff) throw new MalformedError("an invalid port");
  if (host.length === 4) return `${host.join(".")}:${port}` as Address;
  if (host.length !== 16) throw new MalformedError("an address has neither 4 nor 16 bytes");
  const groups = Buffer.from(host)
    .toString("hex")
    .replace(/.{4}(?!$)/g, "$&:");
  // The host of a URL always has the shortest form, in hexadecimal groups.
  const text = new URL(`http://[${groups}]`).hostname;
  // An IPv4 address mapped to IPv6.
  if (/^\[::ffff:[^:]+:[^:]+\]$/.test(text)) return addressOf({ host: host.subarray(12), port });
  return `${text}:${port}` as Address;
}
