/** Chooses the ports on which agents of this machine listen, also after a restart. */
import { randomInt } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";

import { QuorateError } from "../../core/errors.ts";
import { agentId } from "../../core/ids.ts";
import { listenError } from "../../files/port-holder.ts";
import type { AgentAddress } from "../../files/cluster-file.ts";

/** What to do if a port is taken. */
export const otherPorts =
  "Stop the program that uses it, or give the agents other ports: --port 7400 uses that port and the next ones.";

/** The same for one agent while the others run. */
export function otherPortFor(id: string): string {
  return `Stop the program that uses it, then start ${id} with \`quorate up --detach\`. Or give ${id} another port while the others run: \`quorate members remove ${id}\`, then \`quorate members add ${id}\`.`;
}

interface PortRange {
  readonly first: number;
  readonly last: number;
}

/** Preferred ports, unless the system uses all of them for outgoing connections. */
const usualPorts: PortRange = { first: 10_000, last: 19_999 };
/** The fallback: all ports that need no privileges. */
const allPorts: PortRange = { first: 1024, last: 65_535 };
/** The usual range for outgoing connections, for example on macOS and Windows. */
const usualOutgoing: PortRange = { first: 49_152, last: 65_535 };
/** After this many attempts, a taken port means that something else is wrong. */
const attemptsMax = 100;

/**
 * The ports that the system does not use for outgoing connections: such a connection could take an agent's port while the agent is stopped.
 * Empty if the system uses all of them.
 */
export function portsToChoose(outgoing: PortRange): readonly number[] {
  const outside = ({ first, last }: PortRange): number[] =>
    portsFrom(first, last - first + 1).filter((port) => port < outgoing.first || port > outgoing.last);
  const usual = outside(usualPorts);
  return usual.length > 0 ? usual : outside(allPorts);
}

/** The system's ephemeral ports. Linux reports them; elsewhere we assume the usual range. */
function outgoingPorts(): PortRange {
  try {
    const text = readFileSync("/proc/sys/net/ipv4/ip_local_port_range", "utf8");
    const [first = 0, last = 0] = text.trim().split(/\s+/).map(Number);
    return { first, last };
  } catch {
    return usualOutgoing;
  }
}

function portsFrom(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, at) => first + at);
}

/**
 * Addresses for `agent_1` to `agent_<count>` on this machine: consecutive ports from `firstPort`, or else free ones. Rejects with
 * `ADDRESS_IN_USE`, so that no folder is created with a port that another program uses.
 */
export async function localAgents(count: number, firstPort: number | undefined): Promise<AgentAddress[]> {
  const ports =
    firstPort === undefined
      ? await freePorts(count)
      : await Promise.all(portsFrom(firstPort, count).map(requireFree));
  return ports.map((port, at) => ({ id: agentId(`agent_${at + 1}`), address: `127.0.0.1:${port}` }));
}

export async function freeAddresses(count: number): Promise<readonly string[]> {
  return (await freePorts(count)).map((port) => `127.0.0.1:${port}`);
}

async function freePorts(count: number): Promise<readonly number[]> {
  const choice = portsToChoose(outgoingPorts());
  const found = new Set<number>();
  for (let attempt = 1; found.size < count; attempt++) {
    // Port 0 lets the system choose.
    const port = choice[randomInt(Math.max(1, choice.length))] ?? 0;
    try {
      // oxlint-disable-next-line no-await-in-loop -- only a few, each in less than a millisecond
      found.add(await requireFree(port));
    } catch (error) {
      const isTaken = error instanceof QuorateError && error.code === "ADDRESS_IN_USE";
      if (!isTaken || attempt >= attemptsMax) throw error;
    }
  }
  return [...found];
}

/** Resolves to the port; for 0, to the one that the system has chosen. Rejects with `ADDRESS_IN_USE`. */
async function requireFree(port: number): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once("error", (cause) => reject(listenError(cause, `127.0.0.1:${port}`, otherPorts)));
    server.listen({ host: "127.0.0.1", port, exclusive: true }, () => {
      const at = server.address();
      server.close(() => resolve(typeof at === "object" && at !== null ? at.port : port));
    });
  });
}
