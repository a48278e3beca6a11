/// <reference types="node" preserve="true" />
/** `quorate/runtime`: the building blocks of agents and clients on Node, such as files, sockets and keys. */
export { formatAddress, isLoopback, parseAddress, type HostPort } from "../platform/address.ts";
export { AgentRuntime, type AgentOptions } from "../agent/agent.ts";
export { agentSocketName } from "../files/socket-path.ts";
export { defaultListen } from "../agent/agent-places.ts";
export { checksum } from "../platform/checksum.ts";
export { ClientPool, type ClientOptions } from "../client/client-pool.ts";
export type { StatusReport } from "../net/client-wire.ts";
export { systemClock } from "../platform/clock.ts";
export {
  readClusterFile,
  writeClusterFile,
  type AgentAddress,
  type ClusterFile,
} from "../files/cluster-file.ts";
export {
  createDataFolder,
  DataFolder,
  readIdentity,
  type DataFolderExpectation,
  type Identity,
} from "../files/data-folder.ts";
export { dataFolderName, findAgentSockets, findDataFolder } from "../client/find-socket.ts";
export { FolderLock, lockHolder } from "../files/folder-lock.ts";
export type {
  CampaignResult,
  Cancel,
  ChangesResult,
  EntriesResult,
  Gateway,
  GatewayListener,
  GroupStatus,
  QueryResult,
  StatusResult,
} from "../net/gateway.ts";
export { GroupHub } from "../agent/group-hub.ts";
export type { Subscriber } from "../agent/subscribers.ts";
export {
  hostedMechanisms,
  type GroupOptions,
  type GroupTimings,
  type GroupTuning,
  type HostedMechanism,
} from "../driver/group-options.ts";
export { clusterIdFrom, clusterIdText, newClusterId } from "../files/cluster-id.ts";
export { Hosting } from "../agent/hosting.ts";
export type { HostingNetwork, HostingOptions } from "../agent/hosting-options.ts";
export { LocalGateway } from "../agent/local-gateway.ts";
export { describeError, silentLogger, type Logger } from "../platform/logger.ts";
export {
  MemberlistAgent,
  type MemberlistMember,
  type MemberlistOptions,
  type MemberlistProgram,
} from "../agent/memberlist/memberlist-agent.ts";
export type { MemberlistCounts } from "../agent/memberlist/memberlist-wire.ts";
export {
  SerfAgent,
  type AskOptions,
  type SerfAnswer,
  type SerfMember,
  type SerfOptions,
  type SerfReply,
} from "../agent/memberlist/serf-agent.ts";
export { MemoryNetwork, type MemoryPort } from "../net/memory-network.ts";
export { NodeDisk } from "../files/node-disk.ts";
export type { RemoteGateway } from "../client/remote-gateway.ts";
export { LoopScheduler } from "../platform/scheduler.ts";
export type { NetworkEvents } from "../net/tcp-network.ts";
