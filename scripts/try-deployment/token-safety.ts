// Keeps the token off unencrypted connections, away from other hosts, and out of the report.
import { LOOPBACK } from "../../src/client/call-fetch.ts";
import { withoutSecrets } from "../../src/features/doctor/try/without-secrets.ts";

/** An error message may be cut in the middle of the token, so any piece of this length is hidden. */
const PIECE_CHARS = 8;
const LINE_CHARS_MAX = 400;

/** Returns the Worker's URL without a final slash. @throws Error if the token must not be sent there */
export function addressOf(given: string): string {
  if (!/^https?:\/\//i.test(given) || !URL.canParse(given))
    throw new Error(
      "set CONSUL_HTTP_ADDR to the Worker's URL with its scheme, such as https://datacenter.example.workers.dev",
    );
  const { href, origin, pathname, protocol } = new URL(given);
  if (href !== origin + pathname) throw new Error("CONSUL_HTTP_ADDR must have no user, password, query or fragment");
  if (protocol === "http:" && !LOOPBACK.test(href))
    throw new Error("plain HTTP would expose the token, so CONSUL_HTTP_ADDR must use HTTPS or a loopback address");
  return href.replace(/\/+$/, "");
}

/** `fetch` would take `X-Consul-Token` along to wherever a redirect leads. @throws Error on a redirect */
export async function fetchDirectly(url: string, init: RequestInit): Promise<Response> {
  const response = await fetch(url, { ...init, redirect: "manual" });
  if (response.status < 300 || response.status >= 400) return response;
  await response.body?.cancel();
  throw new Error(`the reply is a redirect (${response.status}), which is not followed. Give the Worker's own address`);
}

/** Returns a function that makes one printable line of a text in which a server may have repeated the token. */
export function withoutToken(token: string): (text: string) => string {
  const bytes = Buffer.from(token);
  const encoded = [encodeURIComponent(token), JSON.stringify(token).slice(1, -1), bytes.toString("base64")];
  const forms = [token, ...encoded, bytes.toString("hex")].map((form) => form.toLowerCase());
  const size = Math.min(PIECE_CHARS, token.length);
  const withPlainUrls = withoutSecrets([], []);
  return (text) => {
    const line = text.slice(0, LINE_CHARS_MAX + size).replace(/\p{C}/gu, " ");
    const chars = line.slice(0, LINE_CHARS_MAX).split("");
    for (let at = 0; at + size <= line.length; at++) {
      const piece = line.slice(at, at + size).toLowerCase();
      if (forms.some((form) => form.includes(piece))) chars.fill("\n", at, at + size);
    }
    return withPlainUrls(chars.join("").replace(/\n+/g, "<hidden>"));
  };
}
