/**
 * A Unix socket in a folder that proves the lock: it accepts connections while the owner lives. The kernel finds it through
 * any path, mount or container, keeps it while the process is stopped, and closes it when the process ends.
 */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import {
  socketExists,
  findSocketPath,
  prepareSocketPath,
  removeSocket,
  throughShortPath,
} from "./socket-path.ts";

const probeMs = 2000;
const socketName = /^lock-[0-9a-f]+\.sock(\.path)?$/;

export function isLockSocket(name: string): boolean {
  return socketName.test(name);
}

export class LockSocket {
  readonly name: string;
  readonly #folder: string;
  #path: string;
  #server: Server;
  #isClosed = false;

  private constructor(folder: string, name: string, path: string, server: Server) {
    this.#folder = folder;
    this.name = name;
    this.#path = path;
    this.#server = server;
  }

  static async open(folder: string): Promise<LockSocket> {
    const name = `lock-${randomBytes(4).toString("hex")}.sock`;
    const path = prepareSocketPath(folder, name);
    return new LockSocket(folder, name, path, await listenQuietly(path));
  }

  /** Recreates the socket if its file was deleted, for example by a cleanup job. */
  async keep(): Promise<void> {
    if (socketExists(this.#path)) return;
    // Close the old one first, because closing deletes the file.
    this.#server.close();
    this.#path = prepareSocketPath(this.#folder, this.name);
    this.#server = await listenQuietly(this.#path);
    if (this.#isClosed) this.close();
  }

  close(): void {
    this.#isClosed = true;
    this.#server.close();
    removeSocket(this.#folder, this.name);
  }
}

/** `mayBeOpen`: a permission is missing, or the queue is full because the process is stopped. `shut`: it refuses. `gone`: its file is missing. */
type SocketState = "open" | "mayBeOpen" | "shut" | "gone";

export async function probeSocket(folder: string, name: string): Promise<SocketState> {
  let socket: Socket | undefined;
  try {
    socket = throughShortPath(findSocketPath(folder, name), (path) => connect(path));
    await once(socket, "connect", { signal: AbortSignal.timeout(probeMs) });
    return "open";
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ECONNREFUSED") return "shut";
    // A long path that we may not shorten gives EINVAL, or ENOTSOCK where Node cuts it short.
    return ["ENOENT", "EINVAL", "ENOTSOCK"].includes(code ?? "") ? "gone" : "mayBeOpen";
  } finally {
    socket?.destroy();
  }
}

async function listenQuietly(path: string): Promise<Server> {
  const server = createServer((socket) => socket.destroy());
  throughShortPath(path, (short) => server.listen({ path: short, exclusive: true }));
  await once(server, "listening");
  // Later errors concern single connections, which we don't need.
  return server.on("error", () => {}).unref();
}
