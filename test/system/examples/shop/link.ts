// The network between one process and the datacenter: a TCP proxy on loopback that can be cut.
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { freePorts } from "../../../support/ports.ts";

/** "refusing" resets each connection and takes no new one. "silent" holds all bytes back, and delivers them late. */
export type Cut = "refusing" | "silent";

export class Link {
  port = 0;
  readonly #target: number;
  readonly #server = createServer({ allowHalfOpen: true }, (socket) => this.#accept(socket));
  readonly #sockets = new Set<Socket>();
  /** What a silent link owes. */
  #held: (() => void)[] | null = null;
  #expected: { request: RegExp; isLost: boolean; answered(): void }[] = [];

  constructor(target: number) {
    this.#target = target;
  }

  /** Starts the link, or ends a cut. */
  async open(): Promise<void> {
    this.port ||= (await freePorts(1))[0]!;
    if (!this.#server.listening) await once(this.#server.listen(this.port, "127.0.0.1"), "listening");
    const held = this.#held ?? [];
    this.#held = null;
    for (const deliver of held) deliver();
  }

  cut(how: Cut): void {
    if (how === "silent") return void (this.#held ??= []);
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Resolves when the datacenter answers the next such request. With `isLost`, the connection breaks instead. */
  nextReply(request: RegExp, isLost = false): Promise<void> {
    return new Promise((answered) => this.#expected.push({ request, isLost, answered }));
  }

  #pass(deliver: () => void): void {
    if (this.#held === null) deliver();
    else this.#held.push(deliver);
  }

  #accept(near: Socket): void {
    const far = connect({ port: this.#target, host: "127.0.0.1", allowHalfOpen: true });
    let sent = "";
    near.on("data", (bytes) => {
      sent += bytes.toString("latin1");
      this.#pass(() => far.write(bytes));
    });
    far.on("data", (bytes) => {
      const met = this.#expected.filter(({ request }) => request.test(sent));
      this.#expected = this.#expected.filter((each) => !met.includes(each));
      sent = "";
      if (met.some(({ isLost }) => isLost)) near.destroy();
      else this.#pass(() => near.write(bytes));
      for (const { answered } of met) answered();
    });
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      this.#sockets.add(from.setNoDelay());
      from.on("error", () => {});
      from.on("end", () => this.#pass(() => to.end()));
      from.on("close", () => {
        this.#sockets.delete(from);
        this.#pass(() => to.destroySoon());
      });
    }
  }
}
