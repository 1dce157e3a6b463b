// `?gzip` on a watch. The object compresses nothing, so a stream gets its frames here, whichever way it has come.
import { acceptsGzip, GZIP_BYTES_MIN } from "../../../src/http/gzip.ts";
import { frameOf } from "../../../src/http/watch/packed.ts";
import { EVENT_STREAM } from "../../../src/http/watch/sse.ts";

/** The response with its large pieces as frames, if it is a stream. It is read only as fast as the result. */
export function framed(request: Request, response: Response): Response {
  const isStream = response.headers.get("content-type") === EVENT_STREAM;
  if (!isStream || !response.body || !acceptsGzip({ header: (name) => request.headers.get(name) })) return response;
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
