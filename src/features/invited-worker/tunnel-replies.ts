// Sends a server's replies up a tunnel. A socket's buffer would keep pings and small replies behind a large one. So a
// ping follows each part, and the next parts wait for its answer, which Cloudflare gives without waking the Worker.
import { SendWindow } from "../../rpc/link/send-window.ts";
import { encodeTunnelMessage, PART_BYTES } from "./tunnel-messages.ts";

/** Cloudflare bills each part, so they grow on a fast link. */
const PART_BYTES_MAX = 96 * 1024;

/** What `TunnelReplies` needs of a `PingedSocket`. */
export interface ReplySocket {
  send(text: string): void;
  ping(answered: () => void): void;
}

interface Reply {
  readonly id: string;
  rest: Uint8Array;
  sent(): void;
}

/** The replies on one socket. */
export class TunnelReplies {
  readonly #socket: ReplySocket;
  readonly #now: () => number;
  readonly #window = new SendWindow();
  /** The shortest first. The Worker joins the parts of each reply by itself, so they may be mixed. */
  readonly #waiting: Reply[] = [];
  #isClosed = false;

  /** @param now monotonic milliseconds */
  constructor(socket: ReplySocket, now: () => number) {
    this.#socket = socket;
    this.#now = now;
  }

  /** Resolves when the socket has taken the whole reply, or is closed. */
  async send(id: string, body: Uint8Array): Promise<void> {
    if (this.#isClosed) return;
    if (body.length <= PART_BYTES) return this.#sendPart(id, body, true);
    await new Promise<void>((sent) => {
      const at = this.#waiting.findLastIndex(({ rest }) => rest.length <= body.length) + 1;
      this.#waiting.splice(at, 0, { id, rest: body, sent });
      this.#proceed();
    });
  }

  /** Drops the replies that wait. */
  close(): void {
    this.#isClosed = true;
    for (const reply of this.#waiting.splice(0)) reply.sent();
  }

  #proceed(): void {
    const window = this.#window;
    for (let reply = this.#waiting[0]; reply !== undefined; reply = this.#waiting[0]) {
      const room = window.room(this.#now());
      if (room === 0) return;
      const data = reply.rest.subarray(0, Math.min(PART_BYTES_MAX, Math.max(PART_BYTES, room)));
      reply.rest = reply.rest.subarray(data.length);
      if (reply.rest.length === 0) this.#waiting.shift()!.sent();
      this.#sendPart(reply.id, data, reply.rest.length === 0);
      if (!window.sent(this.#now(), data.length)) continue;
      const mark = window.lastMark;
      this.#socket.ping(() => {
        window.echoed(this.#now(), mark);
        this.#proceed();
      });
    }
  }

  #sendPart(id: string, data: Uint8Array, isLast: boolean): void {
    this.#socket.send(encodeTunnelMessage({ type: "part", id, path: "", data, isLast }));
  }
}
