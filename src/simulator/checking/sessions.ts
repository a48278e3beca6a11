/**
 * Checks the session guarantees of replicas that may lag (Terry and others, "Session Guarantees for Weakly Consistent Replicated Data", 1994) by
 * the versions that clients wrote and read.
 */
import { assert } from "../../core/assert.ts";

export const sessionGuarantees = {
  readYourWrites: "A read shows what the client wrote before, or something newer.",
  monotonicReads: "A read shows what the client was shown before, or something newer.",
  monotonicWrites: "A write is newer than what the client wrote before.",
  writesFollowReads: "A write is newer than what the client was shown before.",
} as const;

export type SessionGuarantee = keyof typeof sessionGuarantees;

export interface SessionCall<Version> {
  readonly client: number;
  readonly kind: "read" | "write";
  readonly key: string;
  /** The version that was read or written. For an absent key, a version older than all others. */
  readonly version: Version;
}

export interface BrokenGuarantee<Version> {
  readonly guarantee: SessionGuarantee;
  readonly call: SessionCall<Version>;
  /** The earlier call that this one contradicts. */
  readonly earlier: SessionCall<Version>;
}

export interface SessionOptions<Version> {
  /** Whether `version` includes everything in `earlier`. With version vectors, neither may include the other. */
  readonly includes: (version: Version, earlier: Version) => boolean;
  /** `all`: versions of different keys can be compared, and writes must keep their order across keys. */
  readonly writes: "perKey" | "all";
}

/** For versions that are rising numbers. */
export const numberedVersions: SessionOptions<number> = {
  includes(version, earlier) {
    assert(typeof version !== "string", "versions are numbers, not texts");
    return version >= earlier;
  },
  writes: "perKey",
};

/** Finds all broken guarantees. `calls` must have each client's calls in order. */
export function brokenGuarantees<Version>(
  calls: readonly SessionCall<Version>[],
  { includes, writes }: SessionOptions<Version>,
): readonly BrokenGuarantee<Version>[] {
  const broken: BrokenGuarantee<Version>[] = [];
  const known = new Map<string, readonly SessionCall<Version>[]>();
  const isNewer = (version: Version, earlier: Version): boolean =>
    includes(version, earlier) && !includes(earlier, version);
  for (const call of calls) {
    const isRead = call.kind === "read";
    assert(isRead || call.kind === "write", 'the kind of a call is "read" or "write"');
    const suffices = isRead ? includes : isNewer;
    const look = (kind: SessionCall<Version>["kind"], guarantee: SessionGuarantee): void => {
      const scope = isRead || writes === "perKey" ? call.key : undefined;
      const before = known.get(nameOf(call.client, kind, scope)) ?? [];
      const earlier = before.find(({ version }) => !suffices(call.version, version));
      if (earlier !== undefined) broken.push({ guarantee, call, earlier });
    };
    look("write", isRead ? "readYourWrites" : "monotonicWrites");
    look("read", isRead ? "monotonicReads" : "writesFollowReads");
    for (const scope of [call.key, undefined]) {
      const name = nameOf(call.client, call.kind, scope);
      // We can drop versions that the newer one includes.
      const others = known.get(name)?.filter(({ version }) => !includes(call.version, version)) ?? [];
      known.set(name, [...others, call]);
    }
  }
  return broken;
}

/** Undefined: for all keys together. */
function nameOf(client: number, kind: "read" | "write", key: string | undefined): string {
  return `${client} ${kind} ${key === undefined ? "" : `=${key}`}`;
}
