/** Serves HTTP on an agent's own port and socket. */
import type { AgentRuntime, HttpEntry } from "../agent/agent.ts";
import { errorCodes } from "../core/errors.ts";
import type { Problem } from "./problem.ts";
import type { httpServer } from "./server.ts";
import { turnAway } from "./turn-away.ts";

/** Loads the server with the first connection: an agent without HTTP traffic pays nothing. */
export function serveHttp(): HttpEntry {
  // A replica in a database has a new agent each time it becomes active.
  const servers = new WeakMap<AgentRuntime, Promise<ReturnType<typeof httpServer>>>();
  return (socket, visitor, agent) => {
    const server = servers.getOrInsertComputed(agent, () =>
      import("./server.ts").then((module) => module.httpServer(agent)),
    );
    server.then(
      (take) => take(socket, visitor),
      (error: NodeJS.ErrnoException) => {
        servers.delete(agent);
        turnAway(socket, notLoaded(error));
      },
    );
  };
}

/** Without the error's message, because that has paths, and the client has shown no token yet. */
function notLoaded({ code, name }: NodeJS.ErrnoException): Problem {
  return {
    status: 503,
    title: errorCodes.NOT_READY,
    code: "NOT_READY",
    detail: `The agent can't load its HTTP server (${code ?? name}).`,
    outcome: "notDone",
    hint: "Restart the agent. Its package was probably upgraded or removed while it ran.",
    retryAfterMs: 1000,
  };
}
