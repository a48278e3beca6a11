/** The most used commands that talk to running agents. They have their own bundle, to start faster. */
import type { Commands } from "./program.ts";

export const clientCommands: Commands = {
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
  once: async () => (await import("./once.ts")).onceCommand,
  queue: async () => (await import("./queue.ts")).queueCommand,
  propose: async () => (await import("./propose.ts")).proposeCommand,
  gossip: async () => (await import("./gossip.ts")).gossipCommand,
};
