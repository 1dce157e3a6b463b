// A Hono app that gives all requests below its mount point to one function. Both forms of `api` are built on it.
import type { Context, Hono, HonoRequest } from "hono";
import { Hono as TinyHono } from "hono/tiny";
import { andThen } from "../../src/util/and-then.ts";

/** Answers a request whose body is unread. @param prefix the mount point as the URL spells it, without a final slash */
type ServeBelow = (c: Context, request: Request, prefix: string) => Response | Promise<Response>;

/**
 * The name of the route parameter that captures the path below the mount point. The mount point is derived from it,
 * because each version of Hono has another way to report that directly.
 */
const REST = "proconsulPath";

/** Returns an app for `app.route`. */
export function mountable(serve: ServeBelow): Hono {
  const handler = (c: Context): Response | Promise<Response> => {
    const { raw } = c.req;
    const { url } = raw;
    const query = url.includes("?") ? url.indexOf("?") : url.length;
    const path = url.slice(url.indexOf("/", url.indexOf("//") + 2), query);
    const prefix = prefixOf(path, c.req);
    if (prefix === null) return c.text("Invalid URL path: it has an empty segment or a wrong percent-encoding", 400);
    // The web UI's relative addresses need the slash.
    if (prefix === path) return c.redirect(`${prefix}/${url.slice(query)}`, 307);
    const isUnread = raw.method === "GET" || raw.method === "HEAD" || !raw.bodyUsed;
    const reply = isUnread ? serve(c, raw, prefix) : unread(c.req).then((request) => serve(c, request, prefix));
    return andThen(reply, (made) => withAppHeaders(c, made));
  };
  return new TinyHono().all(`/:${REST}{[\\s\\S]+}`, handler).all("/*", handler);
}

/** Hono adds what middleware has set so far only to replies that it makes itself. */
function withAppHeaders(c: Context, reply: Response): Response {
  for (const [name, value] of c.newResponse(null).headers)
    if (name === "set-cookie" || name === "vary" || !reply.headers.has(name)) reply.headers.append(name, value);
  return reply;
}

/** The part of the path before the parameter. Hono has decoded that, so the two are compared decoded. */
function prefixOf(path: string, request: HonoRequest): string | null {
  // In a redirect, a browser would take what follows for a host.
  if (path.startsWith("//") && request.param(REST) !== path.slice(1)) return null;
  try {
    const rest = request.param(REST);
    if (rest === undefined) return path.replace(/\/$/, "");
    // With `strict: false`, the parameter lacks the path's final slash.
    let left = decodeURIComponent(path).lastIndexOf(`/${rest}`);
    let end = 0;
    while (left > 0 && end >= 0) {
      const next = path.indexOf("/", end + 1);
      left -= decodeURIComponent(path.slice(end, next)).length;
      end = next;
    }
    return left === 0 && end >= 0 ? path.slice(0, end) : null;
  } catch {
    return null;
  }
}

/**
 * Copies a request whose body middleware has read, from what Hono has kept.
 * @throws Error if that is not the bytes that were sent, which a key's value must be
 */
async function unread(request: HonoRequest): Promise<Request> {
  const { raw, bodyCache } = request;
  const { url, method, headers, signal, cf } = raw as Request & { cf?: unknown };
  const text = bodyCache.arrayBuffer ? undefined : await bodyCache.text;
  const body = text === undefined ? await bodyCache.arrayBuffer : new TextEncoder().encode(text);
  const declared = headers.get("content-length");
  if (body === undefined || (declared === null ? text?.includes("\uFFFD") : Number(declared) !== body.byteLength))
    throw new Error("api: middleware has read the body, and its bytes are lost: call c.req.arrayBuffer() first");
  return new Request(url, { method, headers, signal, body, redirect: "manual", cf } as RequestInit);
}
