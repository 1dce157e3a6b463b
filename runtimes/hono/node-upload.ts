// Sends a streamed body with `node:http`. Node's `fetch` keeps a copy of all that it has sent, in case of a redirect,
// so one large upload could use up the memory. The modules are looked up at run time, so that bundlers need none.
import type { ClientFetch } from "../../src/client/transport.ts";

/** The URL that each response came from. A `Response` that a program makes has none. */
export const uploadUrls: WeakMap<Response, string> = new WeakMap();

/** The statuses of a `Response` that cannot have a body. */
export const WITHOUT_BODY: readonly number[] = [204, 205, 304];

const upload: ClientFetch = (url, { method, headers, body, signal }) =>
  new Promise((resolve, reject) => {
    const { process } = globalThis;
    const { Readable } = process.getBuiltinModule("node:stream");
    const http = /^https:/i.test(url) ? process.getBuiltinModule("node:https") : process.getBuiltinModule("node:http");
    const sent = Object.fromEntries(new Headers(headers));
    // Without this, the body of a DELETE would go out with no framing.
    if (!("content-length" in sent)) sent["transfer-encoding"] = "chunked";
    const request = http.request(url, { method, headers: sent, signal: signal ?? undefined });
    request.on("error", reject).on("response", (reply) => {
      try {
        const status = reply.statusCode as number;
        const given = Object.entries(reply.headersDistinct).flatMap(([name, values = []]) =>
          values.map((value): [string, string] => [name, value]),
        );
        const stream = WITHOUT_BODY.includes(status) ? null : (Readable.toWeb(reply) as ReadableStream);
        if (stream === null) reply.resume();
        const response = new Response(stream, { status, headers: new Headers(given) });
        uploadUrls.set(response, url);
        resolve(response);
      } catch (error) {
        request.destroy(error as Error);
      }
    });
    // Unlike `pipeline`, this leaves the caller's connection open when the service fails, so that it gets an answer.
    Readable.fromWeb(body as Parameters<typeof Readable.fromWeb>[0])
      .on("error", (error) => request.destroy(error))
      .pipe(request);
  });

/** Returns the `fetch` for this body, or undefined if the runtime's own will do. */
export function uploadFetch(body: BodyInit | null): ClientFetch | undefined {
  return body instanceof ReadableStream && globalThis.navigator?.userAgent?.startsWith("Node.js/") ? upload : undefined;
}
