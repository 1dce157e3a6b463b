// The headers that pass the proxy in each direction (RFC 9110, section 7.6).

/** These describe one connection, as do the headers that `Connection` names. */
const HOP_BY_HOP = [
  "connection",
  "keep-alive",
  "proxy-authenticate",
  "proxy-authentication-info",
  "proxy-authorization",
  "proxy-connection",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
];
/** Anyone can send these, but a service trusts them as its proxy's word. */
const FORWARDING = /^(?:forwarded|x-forwarded-.*|x-real-ip)$/;
/** The codings that `fetch` decodes on Node, Bun and workerd alike, and those on which they differ. */
const DECODED = /^(?:gzip|br)$/;
const MAYBE_DECODED = /gzip|br|deflate|zstd/i;

function endToEnd(given: Headers, isDropped: (name: string) => boolean): Headers {
  const named = (given.get("connection") ?? "").split(",").map((name) => name.trim().toLowerCase());
  const hop = new Set([...HOP_BY_HOP, ...named]);
  const headers = new Headers();
  for (const [name, value] of given) if (!hop.has(name) && !isDropped(name)) headers.append(name, value);
  return headers;
}

/** The headers for the service. `fetch` sets Host to the instance's. */
export function requestHeaders(given: Headers, { host, protocol }: URL): Headers {
  const headers = endToEnd(given, (name) => name === "host" || name === "expect" || FORWARDING.test(name));
  headers.set("x-forwarded-host", host);
  headers.set("x-forwarded-proto", protocol.slice(0, -1));
  // `fetch` would only decode a compressed body again.
  headers.set("accept-encoding", "identity");
  return headers;
}

/** The headers for the caller. Null if it is unknown whether `fetch` has decoded the body. */
export function replyHeaders(response: Response): Headers | null {
  // Alt-Svc names other ports of the instance's host.
  const headers = endToEnd(response.headers, (name) => name === "alt-svc");
  const coding = response.headers.get("content-encoding") ?? "";
  // A response without a URL was made in this program, so no `fetch` has decoded it. Deno removes the header
  // whenever it decodes.
  if (response.url === "" || "Deno" in globalThis || !MAYBE_DECODED.test(coding)) return headers;
  if (!DECODED.test(coding)) return null;
  headers.delete("content-encoding");
  headers.delete("content-length");
  // A strong tag stands for the compressed bytes.
  const tag = headers.get("etag");
  if (tag?.startsWith('"')) headers.set("etag", `W/${tag}`);
  return headers;
}
