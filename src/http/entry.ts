/** Serves HTTP on an agent's own port and socket. */
import type { AgentRuntime, HttpEntry } from "../agent/agent.ts";
import type { httpServer } from "./server.ts";

/** Loads the server with the first connection: an agent without HTTP traffic pays nothing. */
export function serveHttp(): HttpEntry {
  // A replica in a database has a new agent each time it becomes active.
  const servers = new WeakMap<AgentRuntime, Promise<ReturnType<typeof httpServer>>>();
  return (socket, visitor, agent) => {
    const server = servers.get(agent) ?? import("./server.ts").then((module) => module.httpServer(agent));
    servers.set(agent, server);
    server.then(
      (take) => take(socket, visitor),
      () => socket.destroy(),
    );
  };
}
