// Streams the body of a request, and reads from its connection only as fast as the chunks are taken.
import type { Readable } from "node:stream";
import { tooLarge } from "../../../src/http/web-request.ts";
import { alreadyGone } from "../../../src/rpc/request.ts";
import { OperationalError } from "../../../src/types/error.ts";
import type { ProgressTimeout } from "../../../src/rpc/link/progress-timeout.ts";

/** The error for a body that was cut short. */
export const endedEarly = (): OperationalError =>
  new OperationalError("invalid-request", "The request ended early: its connection was closed");

/** Implements `HttpRequest.onHangUp` for a connection of HTTP/1. */
export function onEndOfInput(socket: Readable, listener: () => void): () => void {
  if (socket.readableEnded || socket.destroyed) return alreadyGone(listener);
  const forget = (): void => void socket.off("end", ended).off("close", ended);
  const ended = (): void => {
    forget();
    listener();
  };
  socket.on("end", ended).on("close", ended);
  return forget;
}

/** Applies a limit to a body that is read as fast as it arrives. */
export function limitFlowing(stream: Readable, timeout: ProgressTimeout): void {
  const arrived = (chunk: Uint8Array): void => timeout.moved(chunk.length);
  const over = (): void => timeout.pause();
  stream.on("data", arrived).once("end", over).once("close", over);
  timeout.resume();
}

/**
 * @param timeout runs only while a chunk is wanted, because the reader may be waiting for a slow link of its own.
 * @param declared the request's Content-Length, or 0.
 * @param isCut tells a stream that was reset from one that has ended.
 */
export async function* bodyChunks(
  stream: Readable,
  timeout: ProgressTimeout,
  declared: number,
  limitBytes: number,
  isCut: () => boolean,
): AsyncGenerator<Uint8Array> {
  if (declared > limitBytes) throw tooLarge(declared, limitBytes);
  const waiting: Uint8Array[] = [];
  let total = 0;
  let wake = (): void => {};
  /** Undefined until the stream is over. */
  let isWhole = (stream.destroyed ? false : undefined) as boolean | undefined;
  const take = (chunk: Uint8Array): void => {
    total += chunk.length;
    timeout.pause();
    timeout.moved(chunk.length);
    waiting.push(chunk);
    stream.pause();
    wake();
  };
  const over = (hasEnded: boolean) => (): void => {
    isWhole ??= hasEnded && !isCut() && total >= declared;
    wake();
  };
  stream.on("data", take).on("end", over(true)).on("close", over(false)).on("error", over(false));
  try {
    for (;;) {
      if (total > limitBytes) throw tooLarge(total, limitBytes);
      if (waiting.length > 0) yield waiting.shift()!;
      else if (isWhole === true) return;
      else if (isWhole === false) throw endedEarly();
      else
        await new Promise<void>((resolve) => {
          wake = resolve;
          timeout.resume();
          stream.resume();
        });
    }
  } finally {
    timeout.pause();
    stream.off("data", take).resume();
  }
}
