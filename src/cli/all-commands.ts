/** Every command of `quorate`. */
import type { Command } from "commander";
import type { CommandContext } from "./context.ts";

/** By name. A command's module is loaded only when it is called, or for the help. */
type Commands = Readonly<Record<string, () => Promise<(context: CommandContext) => Command>>>;

/** By command. We list them here, so that we know which command an alias needs before we load any. */
export const aliases: Readonly<Record<string, readonly string[]>> = {
  put: ["set"],
  list: ["ls"],
  delete: ["rm", "del"],
};

/** Below their headings in the help. */
export const allCommands: Readonly<Record<string, Commands>> = {
  "Run agents:": {
    plan: async () => (await import("./plan.ts")).planCommand,
    up: async () => (await import("./agents/up.ts")).upCommand,
    down: async () => (await import("./agents/down.ts")).downCommand,
    setup: async () => (await import("./setup/setup.ts")).setupCommand,
    tour: async () => (await import("./tour/tour.ts")).tourCommand,
    keys: async () => (await import("./keys/keys.ts")).keysCommand,
    init: async () => (await import("./agents/init.ts")).initCommand,
    agent: async () => (await import("./agents/agent.ts")).agentCommand,
    service: async () => (await import("./agents/service.ts")).serviceCommand,
    restore: async () => (await import("./data/restore.ts")).restoreCommand,
  },
  "Use a group:": {
    status: async () => (await import("./status.ts")).statusCommand,
    put: async () => (await import("./map.ts")).putCommand,
    get: async () => (await import("./map.ts")).getCommand,
    list: async () => (await import("./map.ts")).listCommand,
    delete: async () => (await import("./map.ts")).deleteCommand,
    cas: async () => (await import("./map.ts")).casCommand,
    transact: async () => (await import("./map.ts")).transactCommand,
    watch: async () => (await import("./map.ts")).watchCommand,
    who: async () => (await import("./who.ts")).whoCommand,
    lock: async () => (await import("./lock.ts")).lockCommand,
    leases: async () => (await import("./lock.ts")).leasesCommand,
    once: async () => (await import("./gates/once.ts")).onceCommand,
    queue: async () => (await import("./queue/queue.ts")).queueCommand,
    propose: async () => (await import("./propose.ts")).proposeCommand,
    gossip: async () => (await import("./gossip.ts")).gossipCommand,
    gates: async () => (await import("./gates/gates.ts")).gatesCommand,
    mcp: async () => (await import("./mcp.ts")).mcpCommand,
    log: async () => (await import("./log.ts")).logCommand,
    access: async () => (await import("./access.ts")).accessCommand,
    login: async () => (await import("./login.ts")).loginCommand,
    members: async () => (await import("./members.ts")).membersCommand,
    vote: async () => (await import("./vote/vote.ts")).voteCommand,
    transfer: async () => (await import("./transfer.ts")).transferCommand,
    backup: async () => (await import("./data/backup.ts")).backupCommand,
    attest: async () => (await import("./proofs/attest.ts")).attestCommand,
    cert: async () => (await import("./proofs/cert.ts")).certCommand,
  },
  "Check and repair:": {
    doctor: async () => (await import("./doctor/doctor.ts")).doctorCommand,
    evidence: async () => (await import("./proofs/evidence.ts")).evidenceCommand,
    journal: async () => (await import("./data/journal.ts")).journalCommand,
    recover: async () => (await import("./data/recover.ts")).recoverCommand,
    sim: async () => (await import("./sim/sim.ts")).simCommand,
    completion: async () => (await import("./completion.ts")).completionCommand,
  },
};
