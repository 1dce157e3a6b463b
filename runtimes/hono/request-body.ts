// The body that the proxy sends to a service.
import type { HonoRequest } from "hono";
import { systemClock } from "../../src/client/clock.ts";
import { bytesOf, keptBody } from "../../src/client/discovery/kept-body.ts";

/**
 * Returns the request's body, and corrects the `headers` that describe it.
 * @throws the runtime's error if the caller stops sending, or if middleware has used up `c.req.raw`
 */
export async function requestBody(request: HonoRequest, headers: Headers): Promise<BodyInit | null> {
  const { raw, bodyCache } = request;
  // `fetch` sets the length of anything but a stream.
  headers.delete("content-length");
  if (raw.method === "GET" || raw.method === "HEAD") return null;
  // Middleware such as a validator has read the body, and Hono has kept it.
  const [kept] = Object.keys(bodyCache);
  if (kept === "formData") {
    headers.delete("content-type");
    return request.formData();
  }
  return kept !== undefined || raw.bodyUsed ? bytesOf(request) : keptBody(raw, headers, systemClock.sleep, request);
}
