// `?gzip` on a watch. The object compresses, because the Worker in front may have only 10 ms of CPU for a whole stream.
import { acceptsGzip, GZIP_BYTES_MIN } from "../../../src/http/gzip.ts";
import { asFrames, type StreamEncoder, frameOf } from "../../../src/http/watch/packed.ts";
import { EVENT_STREAM, eventOf } from "../../../src/http/watch/sse.ts";
import { PACKED_HEADER, SETTLED } from "../object-protocol.ts";

/** Whether large messages go out compressed, as frames. The Worker sets `PACKED_HEADER` for `?gzip`. */
export const wantsFrames = ({ headers }: Request): boolean =>
  headers.has(PACKED_HEADER) && acceptsGzip({ header: (name) => headers.get(name) });

/**
 * One encoder for each Durable Object. The watches that get the same change share the work of compressing it, but
 * objects must not share promises.
 */
const encoders = new WeakMap<object, StreamEncoder>();

/** What to send over a watch's socket for these messages, which may end with `SETTLED`. */
export async function socketData(
  owner: object,
  lines: readonly string[],
  takesFrames = false,
): Promise<string | Uint8Array<ArrayBuffer>> {
  if (!takesFrames || lines.reduce((chars, line) => chars + line.length, 0) < GZIP_BYTES_MIN) return lines.join("\n");
  const isSettled = lines.at(-1) === SETTLED;
  const encode = encoders.get(owner) ?? asFrames(undefined);
  encoders.set(owner, encode);
  const frame = await encode((isSettled ? lines.slice(0, -1) : lines).map(eventOf).join(""));
  const data = new Uint8Array(1 + frame.length);
  data[0] = Number(isSettled);
  data.set(frame, 1);
  return data;
}

/** The response with its large pieces as frames, if it is a stream. It is read only as fast as the result. */
export function framed(request: Request, response: Response): Response {
  const isStream = response.headers.get("content-type") === EVENT_STREAM;
  if (!isStream || !response.body || !wantsFrames(request)) return response;
  const reader = response.body.getReader();
  const body = new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const { done, value } = await reader.read();
        if (done) controller.close();
        else controller.enqueue(value.length < GZIP_BYTES_MIN ? value : await frameOf(value));
      },
      cancel: (reason) => reader.cancel(reason),
    },
    { highWaterMark: 0 },
  );
  return new Response(body, response);
}
