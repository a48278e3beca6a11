/** Creates a member's core and message codec for each mechanism. */
import { randomInt } from "node:crypto";
import { present } from "../core/assert.ts";
import type { ProtocolCodec } from "../core/boundary.ts";
import { limits } from "../core/limits.ts";
import { Prng } from "../core/prng.ts";
import type { Driver } from "../driver/driver.ts";
import type { HostedGroup, HostOptions, LogProtocol as AnyLogProtocol } from "../driver/hosted.ts";
import type { MessageCodec } from "../driver/transfer-messages.ts";
import { logCodecWith } from "../log/codec.ts";
import type { LogEnd, LogProtocol } from "../log/messages.ts";
import { logHibernation, type LogMechanism, type LogOptions } from "../log/options.ts";
import { PaxosCore } from "../paxos/paxos.ts";
import { pbftCodecWith } from "../pbft/codec.ts";
import type { PbftProtocol } from "../pbft/messages.ts";
import { PbftCore } from "../pbft/pbft.ts";
import { RaftCore } from "../raft/raft.ts";
import { checksumRange } from "../platform/checksum.ts";
import { startOf } from "../files/cluster-id.ts";
import { newHash, nodeCryptography, type Signer } from "../platform/cryptography.ts";
import type { CheckedGroup, HostedMechanism } from "../driver/group-options.ts";

/** What a member signs with, and for which cluster. */
export interface MemberIdentity {
  readonly cluster: Uint8Array;
  readonly signer: Signer;
}

type Rest = Omit<HostOptions<AnyLogProtocol>, "codec" | "create">;

const logCores = { raft: RaftCore, paxos: PaxosCore } as const satisfies Record<LogMechanism, unknown>;
export const logCodec: ProtocolCodec<LogProtocol> = logCodecWith(checksumRange);
const pbftCodec = pbftCodecWith(checksumRange);

export function codecOf(mechanism: HostedMechanism): MessageCodec {
  return mechanism === "pbft" ? pbftCodec : logCodec;
}

/** What the host adds to a group's options. `removedAt`: the group removed this member there, and it starts empty. */
interface FromHost extends Pick<LogOptions, "remembers" | "applied" | "thrift"> {
  readonly removedAt?: LogEnd | undefined;
}

/** Starts this member in the driver. Throws like `Driver.host`. */
export function hostCore(
  driver: Driver,
  group: CheckedGroup,
  identity: MemberIdentity | undefined,
  { removedAt, ...fromHost }: FromHost,
  rest: Rest,
): HostedGroup {
  const { mechanism } = group;
  if (mechanism === "pbft") {
    return hostPbft(driver, group, present(identity, "members that sign have keys"), rest);
  }
  const { members, electionTimeoutMs, heartbeatMs, electionPriority, leaseReads, logHeldBytes } = group;
  return driver.host<LogProtocol>({
    ...rest,
    codec: logCodec,
    create: (recovered) =>
      new logCores[mechanism](
        {
          self: driver.self,
          members,
          prng: newPrng(),
          electionTimeoutMs,
          heartbeatMs,
          priority: electionPriority,
          leaseReads,
          publicKey: identity?.signer.publicKey,
          beginsAnew: removedAt,
          ...fromHost,
          checksum: checksumRange,
          hibernation: logHibernation,
          limits: {
            logKeptBytesMax: Math.min(limits.logKeptBytesMax, logHeldBytes),
            logHeldBytesMax: logHeldBytes,
          },
        },
        recovered,
      ),
  });
}

function hostPbft(driver: Driver, group: CheckedGroup, identity: MemberIdentity, rest: Rest): HostedGroup {
  const { name, members, electionTimeoutMs, heartbeatMs, logHeldBytes, snapshotLogBytes } = group;
  const { cluster, signer } = identity;
  return driver.host<PbftProtocol>({
    ...rest,
    codec: pbftCodec,
    hashSnapshot: newHash,
    create: (recovered) =>
      new PbftCore(
        {
          self: driver.self,
          cluster,
          group: name,
          members: [...members.keys].map(([id, publicKey]) => ({ id, publicKey })),
          cryptography: nodeCryptography(signer, members.keys),
          startsBehind: startOf(cluster),
          prng: newPrng(),
          patienceMs: electionTimeoutMs,
          statusMs: heartbeatMs,
          checksum: checksumRange,
          limits: { snapshotLogBytes, logKeptBytesMax: Math.min(limits.logKeptBytesMax, logHeldBytes) },
        },
        recovered,
      ),
  });
}

function newPrng(): Prng {
  return new Prng(randomInt(2 ** 48 - 1));
}
