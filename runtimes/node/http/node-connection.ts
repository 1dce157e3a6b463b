// Serves the requests of a connection that `node:http` parses, in their order.
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { connectionOf } from "../sockets/connection.ts";
import { MISSES_TRUNCATED_BODIES } from "../workarounds.ts";
import type { PlainOptions } from "./fast-path.ts";
import { isHeartbeat } from "./heartbeats.ts";
import { write } from "./node-reply.ts";
import { NodeRequest } from "./node-request.ts";

/** Options shared by all connections of a listener. */
export interface ServeOptions extends Pick<PlainOptions, "handle"> {
  /** How long a body may stall. */
  readonly readMs: number;
}

const TURNS = Symbol("turns");
type ServedSocket = Socket & { [TURNS]?: Turns };

/** Ends a connection whose input is malformed. */
export function endWith(socket: Socket, words: string): void {
  const turns = (socket as ServedSocket)[TURNS];
  // Answer a complete pending request first. A request with a broken body will never be answered.
  if (turns?.served?.complete) turns.lastWords = words;
  else if (socket.writable) socket.end(words);
}

/** Answers a request once the earlier ones of its connection are answered. */
export function serve(options: ServeOptions, message: IncomingMessage, response: ServerResponse): void {
  const { handle, readMs } = options;
  const socket: ServedSocket = message.socket;
  // The connection has had its last reply, so its requests must not run.
  if (socket.writableEnded) return void message.resume();
  if (MISSES_TRUNCATED_BODIES) closeIfCutShort(message);
  const before = socket[TURNS];
  if (before !== undefined && before.served !== null) {
    before.queue(() => serve(options, message, response));
    return;
  }
  const connection = connectionOf(socket);
  if (connection.hasLastReply) return void message.resume();
  if (connection.isDismissed) {
    if (!isHeartbeat(message.method, message.url)) {
      connection.refuseRequest?.();
      return void message.resume();
    }
    response.shouldKeepAlive = false;
  }
  const answer = handle(new NodeRequest(message, response, readMs));
  if (!(answer instanceof Promise)) {
    write(answer, message, response);
    return;
  }
  const turns = (socket[TURNS] ??= new Turns(socket));
  turns.served = message;
  answer.then((reply) => {
    write(reply, message, response);
    turns.next();
  });
}

/** Deno's parser does not notice that the input has ended in the middle of a body, so the connection would stay. */
function closeIfCutShort(message: IncomingMessage): void {
  const { socket, headers } = message;
  if (headers["content-length"] === undefined && headers["transfer-encoding"] === undefined) return;
  const ended = (): void => void (message.complete || socket.destroy());
  socket.once("end", ended);
  message.once("close", () => socket.off("end", ended));
}

/** Reading pauses while this many requests are queued on one connection. */
const WAITING_MAX = 64;

/**
 * Serves a connection's requests one at a time, as Go does. A pipelined request may depend on the previous one, and a
 * connection holds at most one blocking query.
 */
class Turns {
  /** The request that is being served and not answered yet. */
  served: IncomingMessage | null = null;
  /** The final response to malformed input, sent after the earlier requests have been answered. */
  lastWords: string | null = null;
  readonly #socket: Socket;
  readonly #waiting: (() => void)[] = [];
  #paused = false;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  queue(serveIt: () => void): void {
    this.#waiting.push(serveIt);
    if (this.#waiting.length < WAITING_MAX || this.#paused) return;
    this.#paused = true;
    this.#socket.pause();
  }

  /** Called when the current request has been answered. */
  next(): void {
    this.served = null;
    while (this.served === null && this.#waiting.length > 0) (this.#waiting.shift() as () => void)();
    if (this.#paused && this.#waiting.length < WAITING_MAX / 2) {
      this.#paused = false;
      this.#socket.resume();
    }
    if (this.served === null && this.lastWords !== null && this.#socket.writable) this.#socket.end(this.lastWords);
  }
}
