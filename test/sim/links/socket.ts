// One end of a connection, which carries the bytes of the product's `PeerLink` over the model of TCP.
import { ANSWER, CALL, PART, PeerFrameReader } from "../../../runtimes/peer-frames.ts";
import type { LinkSink, PeerLink } from "../../../runtimes/peer-link.ts";
import { STREAM_PATH } from "../../../runtimes/peer-stream-server.ts";
import { concat } from "../../../src/util/bytes.ts";
import type { Network, OpenCall } from "../network.ts";
import type { SimAgent } from "../sim-agent.ts";
import { PAYLOAD_BYTES, Tcp } from "./tcp.ts";

/** It belongs to the present life of its agent. */
export class SimSocket implements LinkSink, OpenCall {
  other!: SimSocket;
  /** Null until the stream is open at this end. */
  link: PeerLink | null = null;
  isClosed = false;
  readonly #network: Network;
  readonly #agent: SimAgent;
  readonly #life: number;
  readonly #tcp: Tcp;
  /** What the kernel has received, and the process has not read. */
  readonly #unread: (() => void)[] = [];
  /** The ids of the messages that are partly written. */
  readonly #inPieces = new Set<number>();

  constructor(network: Network, agent: SimAgent, toHost: string, isListener: boolean) {
    this.#network = network;
    this.#agent = agent;
    this.#life = agent.life;
    this.#tcp = new Tcp(network.route(agent.host, toHost, isListener));
    agent.connections.add(this);
  }

  write(parts: readonly Uint8Array[]): boolean {
    const bytes = concat([...parts]);
    const hasRate = this.#network.links !== null;
    const isLarge = hasRate && this.#hasPiece(bytes);
    const step = hasRate ? PAYLOAD_BYTES : bytes.length;
    for (let at = 0; at < bytes.length; at += step) {
      const chunk = bytes.subarray(at, at + step);
      const read = (): void => {
        this.#network.heard(this.other.#agent, this.#agent.host);
        this.other.link?.chunk(chunk);
      };
      this.send(read, chunk.length, isLarge);
    }
    return true;
  }

  /** `read` runs in the process at the other end, after all that was sent before. */
  send(read: () => void, bytes = 0, isLarge = false): void {
    if (!this.isClosed) this.#tcp.write(STREAM_PATH, bytes, isLarge, () => this.other.#received(read));
  }

  /** What has been written may still arrive. */
  close(): void {
    this.send(() => {
      this.other.link?.close("connection reset");
      this.other.close();
    });
    this.isClosed = true;
    this.#agent.connections.delete(this);
  }

  /** The kernel of a process that dies closes its connections. */
  broken(): void {
    this.close();
  }

  #received(read: () => void): void {
    this.#unread.push(read);
    this.#agent.run(this.#life, () => this.isClosed || this.#unread.shift()!());
  }

  #hasPiece(frames: Uint8Array): boolean {
    let hasPiece = false;
    new PeerFrameReader(({ kind, id }) => {
      if (kind === PART) this.#inPieces.add(id);
      if (kind === PART || ((kind === CALL || kind === ANSWER) && this.#inPieces.delete(id))) hasPiece = true;
    }).push(frames);
    return hasPiece;
  }
}
