// Simulates a WAN link between two local addresses. It relays connections from `far` to the same port on `near`, with a
// delay in both directions. It supports only TCP, which is what agents use between each other.
import { connect, createServer, type Server, type Socket } from "node:net";
import { once } from "node:events";

/** Relays chunks from one socket to the other in order, delaying each by `delayMs`. */
function carry(from: Socket, to: Socket, delayMs: number): void {
  from.on("data", (chunk) => void setTimeout(() => to.writable && to.write(chunk), delayMs));
  from.on("end", () => void setTimeout(() => to.end(), delayMs));
  from.on("close", () => void setTimeout(() => to.destroy(), delayMs));
  from.on("error", () => {});
}

export class Link {
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();

  /** Opens the link for these ports. @param delayMs the one-way delay. */
  static async open(far: string, near: string, ports: readonly number[], delayMs: number): Promise<Link> {
    const link = new Link();
    for (const port of ports) {
      const server = createServer({ noDelay: true }, (incoming) => {
        const outgoing = connect({ host: near, port, noDelay: true });
        for (const socket of [incoming, outgoing]) {
          link.#sockets.add(socket);
          socket.once("close", () => link.#sockets.delete(socket));
        }
        carry(incoming, outgoing, delayMs);
        carry(outgoing, incoming, delayMs);
      });
      server.listen(port, far);
      await once(server, "listening");
      link.#servers.push(server);
    }
    return link;
  }

  /** Breaks all connections and stops accepting new ones. */
  cut(): void {
    for (const server of this.#servers) server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
