// Reads a small body of a `Request` into memory, so that it can be sent again. Any other stays a stream.
import type { Sleep } from "../clock.ts";
import { READ_AHEAD_MS } from "../retries-and-timeouts.ts";

const KEPT_BYTES_MAX = 64 * 1024;

/**
 * Returns the body to send, and corrects the `headers` that frame it.
 * @param source reads a body that declares a small length. Hono's keeps it for other middleware.
 * @throws the runtime's error if the body breaks off
 */
export async function keptBody(
  request: Request,
  headers: Headers,
  sleep: Sleep,
  source: Pick<Request, "arrayBuffer"> = request,
): Promise<BodyInit | null> {
  const length = request.headers.get("content-length");
  // Firefox has no `body`.
  if ((length !== null && Number(length) <= KEPT_BYTES_MAX) || request.body === undefined) return bytesOf(source);
  if (request.body === null) return null;
  if (length !== null) headers.set("content-length", length);
  return length !== null || request.headers.has("transfer-encoding") ? request.body : readAhead(request.body, sleep);
}

/** The whole body, or null if it is empty. */
export async function bytesOf(message: Pick<Request, "arrayBuffer">): Promise<ArrayBuffer | null> {
  const bytes = await message.arrayBuffer();
  return bytes.byteLength ? bytes : null;
}

/**
 * Reads the start of a body of unknown length, to learn whether it is small enough to keep. A `Request` that a program
 * makes declares no length, and some hosts give a stream even to one that has no body.
 */
async function readAhead(body: ReadableStream<Uint8Array>, sleep: Sleep): Promise<BodyInit | null> {
  const reader = body.getReader();
  const pieces: Uint8Array[] = [];
  const over = new AbortController();
  let next = reader.read();
  let piece: Awaited<typeof next> | void = await next;
  const late = sleep(READ_AHEAD_MS, over.signal).catch(() => {});
  try {
    for (let size = 0; piece && !piece.done;) {
      size += piece.value.length;
      if (size > KEPT_BYTES_MAX) break;
      pieces.push(piece.value);
      piece = await Promise.race([(next = reader.read()), late]);
    }
  } finally {
    over.abort();
  }
  let pending: typeof next | undefined = next;
  const whole = new ReadableStream<Uint8Array>({
    start: (controller) => pieces.splice(0).forEach((each) => controller.enqueue(each)),
    async pull(controller) {
      const { done, value } = await (pending ?? reader.read());
      pending = undefined;
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: (reason) => reader.cancel(reason),
  });
  return piece?.done ? bytesOf(new Response(whole)) : whole;
}
