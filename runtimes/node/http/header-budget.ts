// A request's headers may be as large as a megabyte, and many such requests could fill the memory. This file charges
// the headers that `node:http` holds for a connection to a shared budget, from their first bytes until the reply. A
// request that does not fit gets a 429.
import type { Socket } from "node:net";
import type { HeaderRoom } from "../../../src/http/body-budget.ts";
import { ERROR_HEADER } from "../../../src/types/error.ts";
import { SHED_LINGER_MS } from "./fast-body.ts";
import { lastWords } from "./last-words.ts";
import { endWith } from "./node-connection.ts";

/** This much is not counted, so ordinary requests are never refused. */
export const SMALL_HEADERS_BYTES: number = 16 * 1024;
/** The reply if the rest does not fit. */
export const NO_ROOM_TEXT =
  "The agent has no memory for more large headers. The request was not carried out: try again, send fewer at once, or give the agent more memory\n";
const NO_ROOM = lastWords(`429 Too Many Requests\r\nRetry-After: 1\r\n${ERROR_HEADER}: rate-limited`, NO_ROOM_TEXT);

/** The headers of one connection. */
export class HeaderBudget {
  readonly #socket: Socket;
  readonly #room: HeaderRoom;
  #heldBytes = 0;
  #takenBytes = 0;
  /** Of those held, what belongs to no request yet. */
  #arrivingBytes = 0;
  #isRefused = false;

  constructor(socket: Socket, room: HeaderRoom) {
    this.#socket = socket;
    this.#room = room;
    // The parser keeps a refused head until now, too.
    socket.once("close", () => this.#free(Infinity));
  }

  /** Counts bytes of headers. Returns false once the connection is refused, and no more input may be parsed. */
  admits(bytes: number): boolean {
    if (this.#isRefused) return false;
    this.#heldBytes += bytes;
    this.#arrivingBytes += bytes;
    const missing = this.#heldBytes - SMALL_HEADERS_BYTES - this.#takenBytes;
    if (missing <= 0) return true;
    if (this.#room.takeForHeaders(missing)) {
      this.#takenBytes += missing;
      return true;
    }
    this.#isRefused = true;
    const socket = this.#socket;
    socket.once("finish", () => setTimeout(() => socket.destroy(), SHED_LINGER_MS).unref());
    endWith(socket, NO_ROOM);
    // Reading the rest only to drop it would fill the memory with garbage.
    if (socket.writableEnded) socket.pause();
    return false;
  }

  /** A head is whole. Returns the function to call when its request is over. */
  beginRequest(): () => void {
    const bytes = this.#arrivingBytes;
    this.#arrivingBytes = 0;
    return () => this.#free(bytes);
  }

  #free(bytes: number): void {
    this.#heldBytes -= bytes;
    const spare = this.#takenBytes - Math.max(0, this.#heldBytes - SMALL_HEADERS_BYTES);
    if (spare <= 0) return;
    this.#takenBytes -= spare;
    this.#room.freeHeaders(spare);
  }
}
