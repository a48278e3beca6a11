/** Every command of `quorate`. */
import { clientCommands } from "./client-commands.ts";
import type { CommandsByTitle } from "./program.ts";

export const allCommands: CommandsByTitle = {
  "Run agents:": {
    plan: async () => (await import("./plan.ts")).planCommand,
    up: async () => (await import("./up.ts")).upCommand,
    down: async () => (await import("./down.ts")).downCommand,
    setup: async () => (await import("./setup/setup.ts")).setupCommand,
    tour: async () => (await import("./tour/tour.ts")).tourCommand,
    keys: async () => (await import("./keys/keys.ts")).keysCommand,
    init: async () => (await import("./init.ts")).initCommand,
    agent: async () => (await import("./agent.ts")).agentCommand,
    service: async () => (await import("./service.ts")).serviceCommand,
    restore: async () => (await import("./restore.ts")).restoreCommand,
  },
  "Use a group:": {
    ...clientCommands,
    gates: async () => (await import("./gates.ts")).gatesCommand,
    mcp: async () => (await import("./mcp.ts")).mcpCommand,
    log: async () => (await import("./log.ts")).logCommand,
    access: async () => (await import("./access.ts")).accessCommand,
    login: async () => (await import("./login.ts")).loginCommand,
    members: async () => (await import("./members.ts")).membersCommand,
    vote: async () => (await import("./vote/vote.ts")).voteCommand,
    transfer: async () => (await import("./transfer.ts")).transferCommand,
    backup: async () => (await import("./backup.ts")).backupCommand,
    attest: async () => (await import("./proofs/attest.ts")).attestCommand,
    cert: async () => (await import("./proofs/cert.ts")).certCommand,
  },
  "Check and repair:": {
    doctor: async () => (await import("./doctor/doctor.ts")).doctorCommand,
    evidence: async () => (await import("./proofs/evidence.ts")).evidenceCommand,
    journal: async () => (await import("./journal.ts")).journalCommand,
    recover: async () => (await import("./recover.ts")).recoverCommand,
    sim: async () => (await import("./sim/sim.ts")).simCommand,
    completion: async () => (await import("./completion.ts")).completionCommand,
  },
};
