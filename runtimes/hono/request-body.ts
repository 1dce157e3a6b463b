// The body that the proxy sends to a service.
import type { HonoRequest } from "hono";

/** A body that declares at most this length is read first, so that it can be sent again. Others are streamed. */
const KEPT_BYTES_MAX = 64 * 1024;

/**
 * Returns the request's body, and corrects the `headers` that describe it.
 * @throws the runtime's error if the caller stops sending, or if middleware has used up `c.req.raw`
 */
export async function requestBody(request: HonoRequest, headers: Headers): Promise<BodyInit | null> {
  const { raw, bodyCache } = request;
  const length = raw.headers.get("content-length");
  // `fetch` sets the length of anything but a stream.
  headers.delete("content-length");
  if (raw.method === "GET" || raw.method === "HEAD") return null;
  // Middleware such as a validator has read the body, and Hono has kept it.
  const [kept] = Object.keys(bodyCache);
  if (kept === "formData") {
    headers.delete("content-type");
    return request.formData();
  }
  if (kept !== undefined || raw.bodyUsed || (length !== null && Number(length) <= KEPT_BYTES_MAX)) {
    const bytes = await request.arrayBuffer();
    return bytes.byteLength > 0 ? bytes : null;
  }
  if (raw.body === null) return null;
  if (length !== null) headers.set("content-length", length);
  return length !== null || raw.headers.has("transfer-encoding") ? raw.body : unlessEmpty(raw.body);
}

/** Some hosts give a stream to a request that has no body. It could then not be sent again. */
async function unlessEmpty(body: ReadableStream<Uint8Array>): Promise<ReadableStream<Uint8Array> | null> {
  const reader = body.getReader();
  let first = await reader.read();
  while (first.value?.length === 0) first = await reader.read();
  if (first.done) return null;
  return new ReadableStream({
    start: (controller) => controller.enqueue(first.value),
    async pull(controller) {
      const next = await reader.read();
      if (next.done) controller.close();
      else controller.enqueue(next.value);
    },
    cancel: (reason) => reader.cancel(reason),
  });
}
