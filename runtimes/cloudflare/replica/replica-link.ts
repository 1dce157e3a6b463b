// A replica's one connection to its datacenter's object (replica-sockets.ts). A ping each second, which the platform answers though the
// object sleeps, says until when nothing can have happened unheard.
import { concat } from "../../../src/util/bytes.ts";
import { PING, PONG } from "../object-protocol.ts";
import type { ObjectStub, WorkerSocket } from "../object-state.ts";
import { REPLICA_PATH, type ReplicaAsk, type ReplicaTold } from "../datacenter/replica-sockets.ts";

/** A ping that is not answered for so long is an end of the connection. */
export const SILENT_MS = 5000;

/** What a connection is told to. */
export interface LinkListener {
  told(told: ReplicaTold, body: Uint8Array<ArrayBuffer>): void;
  /** It is gone; once. */
  lost(): void;
}

/** One connection. */
export interface Link {
  /** Whatever the object had said by then has come (epoch ms). */
  readonly heardAtMs: number;
  ask(asks: readonly ReplicaAsk[]): void;
  /** Asks for a sign of life. To be called each second: it also looks for the answer to the last one. */
  beat(): void;
  close(): void;
}

/** Opens one. @throws when the object cannot be reached, or opens none. */
export async function openLink(
  object: ObjectStub,
  datacenter: Record<string, string>,
  listener: LinkListener,
): Promise<Link> {
  const headers = { ...datacenter, Upgrade: "websocket" };
  const sentAtMs = Date.now();
  const response = await object.fetch(new Request(`https://replica.internal${REPLICA_PATH}`, { headers }));
  const { webSocket } = response as Response & { webSocket?: WorkerSocket | null };
  if (!webSocket) throw new Error(`${response.status} ${await response.text()}`);
  return new SocketLink(webSocket, sentAtMs, listener);
}

class SocketLink implements Link {
  readonly #socket: WorkerSocket;
  readonly #listener: LinkListener;
  /** What was said last, while its body is still coming. */
  #told: ReplicaTold | null = null;
  #frames: Uint8Array[] = [];
  #pingedAtMs: number | null = null;
  #isLost = false;
  heardAtMs: number;

  constructor(socket: WorkerSocket, heardAtMs: number, listener: LinkListener) {
    this.#socket = socket;
    this.#listener = listener;
    this.heardAtMs = heardAtMs;
    socket.binaryType = "arraybuffer";
    socket.addEventListener("message", (event) => this.#heard((event as MessageEvent<string | ArrayBuffer>).data));
    for (const type of ["close", "error"]) socket.addEventListener(type, () => this.close());
    socket.accept();
  }

  ask(asks: readonly ReplicaAsk[]): void {
    if (asks.length > 0) this.#send(JSON.stringify(asks));
  }

  beat(): void {
    if (this.#pingedAtMs === null) {
      this.#pingedAtMs = Date.now();
      this.#send(PING);
    } else if (Date.now() - this.#pingedAtMs > SILENT_MS) this.close();
  }

  close(): void {
    if (this.#isLost) return;
    this.#isLost = true;
    try {
      this.#socket.close(1000, "done");
    } catch {
      // It was closed already.
    }
    this.#listener.lost();
  }

  #send(text: string): void {
    try {
      this.#socket.send(text);
    } catch {
      this.close();
    }
  }

  #heard(data: string | ArrayBuffer): void {
    if (this.#isLost) return;
    if (data === PONG) {
      this.heardAtMs = this.#pingedAtMs ?? this.heardAtMs;
      this.#pingedAtMs = null;
      return;
    }
    if (typeof data === "string") this.#told = JSON.parse(data) as ReplicaTold;
    else this.#frames.push(new Uint8Array(data));
    const told = this.#told;
    if (told === null || this.#frames.length < told.Frames) return;
    const body = concat(this.#frames);
    this.#told = null;
    this.#frames = [];
    this.#listener.told(told, body);
  }
}
