// A replica's connection to its datacenter object (replica-sockets.ts). It pings every second, and Cloudflare replies
// even while the object sleeps. Each pong proves that no change before that ping was missed.
import { concat } from "../../../src/util/bytes.ts";
import { PING, PONG } from "../object-protocol.ts";
import type { ObjectStub, WorkerSocket } from "../object-state.ts";
import { REPLICA_PATH, type ReplicaAsk, type DatacenterToReplica } from "./replica-protocol.ts";

/** The connection is closed if a ping goes unanswered for this long. */
export const SILENT_MS = 5000;

/** Receives a connection's events. */
export interface LinkListener {
  told(told: DatacenterToReplica, body: Uint8Array<ArrayBuffer>): void;
  /** Called once, when the connection ends. */
  lost(): void;
}

/** One connection. */
export interface ReplicaConnection {
  /** Everything the object sent before this time has arrived (epoch ms). */
  readonly heardAtMs: number;
  ask(asks: readonly ReplicaAsk[]): void;
  /** Sends a ping, or checks whether the previous one has timed out. Call it every second. */
  beat(): void;
  close(): void;
}

/** Opens a connection. @throws if the object is unreachable or refuses the upgrade. */
export async function openLink(
  object: ObjectStub,
  datacenter: Record<string, string>,
  listener: LinkListener,
): Promise<ReplicaConnection> {
  const headers = { ...datacenter, Upgrade: "websocket" };
  const sentAtMs = Date.now();
  const response = await object.fetch(new Request(`https://replica.internal${REPLICA_PATH}`, { headers }));
  const { webSocket } = response as Response & { webSocket?: WorkerSocket | null };
  if (!webSocket) throw new Error(`${response.status} ${await response.text()}`);
  return new SocketLink(webSocket, sentAtMs, listener);
}

class SocketLink implements ReplicaConnection {
  readonly #socket: WorkerSocket;
  readonly #listener: LinkListener;
  /** The message whose body frames are still arriving. */
  #told: DatacenterToReplica | null = null;
  #frames: Uint8Array[] = [];
  #lastBody = new Uint8Array(0);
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
      // Already closed.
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
    if (typeof data === "string") this.#told = JSON.parse(data) as DatacenterToReplica;
    else this.#frames.push(new Uint8Array(data));
    const told = this.#told;
    if (told === null || this.#frames.length < told.Frames) return;
    const body = told.IsRepeat === true ? this.#lastBody : concat(this.#frames);
    if (body.length > 0) this.#lastBody = body;
    this.#told = null;
    this.#frames = [];
    this.#listener.told(told, body);
  }
}
