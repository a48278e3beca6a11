/** The port of a standby. It passes each connection on as bytes, so the active replica does TLS and checks the client itself. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { listenError } from "../files/port-holder.ts";
import { tcpKeepAliveMs } from "../net/connection.ts";
import type { Credentials } from "../net/tls/credentials.ts";
import { formatAddress, type HostPort, requireReach } from "../platform/address.ts";

export class Relay {
  readonly #server: Server = createServer({ noDelay: true, allowHalfOpen: true }, (socket) =>
    this.#pass(socket),
  );
  readonly #sockets = new Set<Socket>();
  #target: HostPort | undefined;
  #epoch = 0;

  /** Resolves to the actual port. Rejects with `ADDRESS_IN_USE`, `DENIED` or `BAD_OPTION`. */
  async listen(at: HostPort, credentials?: Credentials): Promise<number> {
    await once(this.#server.listen({ ...at, exclusive: true }), "listening").catch(
      (cause: NodeJS.ErrnoException) => {
        throw listenError(
          cause,
          formatAddress(at),
          "Stop what listens there, or give this replica another port.",
        );
      },
    );
    // There may be too many open files, for example. Clients try again.
    this.#server.on("error", () => {});
    const { address: host, port } = this.#server.address() as AddressInfo;
    try {
      // Check the bound address too: a host name may resolve to one beyond loopback.
      requireReach({ host, port }, credentials, "listen address");
    } catch (error) {
      await this.close();
      throw error;
    }
    return port;
  }

  /** A new epoch closes the existing connections, whose replica may hang. `target` is undefined if no replica is active. */
  passTo(target: HostPort | undefined, epoch = 0): void {
    if (epoch !== this.#epoch) for (const socket of this.#sockets) socket.destroy();
    this.#epoch = epoch;
    this.#target = target;
  }

  async close(): Promise<void> {
    this.passTo(undefined);
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #pass(near: Socket): void {
    if (this.#target === undefined) return void near.destroy();
    near.setKeepAlive(true, tcpKeepAliveMs);
    const far = connect({ ...this.#target, noDelay: true, allowHalfOpen: true });
    for (const [one, other] of [
      [near, far],
      [far, near],
    ] as const) {
      this.#sockets.add(one);
      one
        .on("error", () => other.destroy())
        .on("close", () => {
          this.#sockets.delete(one);
          other.destroySoon();
        });
      one.pipe(other);
    }
  }
}
