// The statuses by which Cloudflare says that it sent nothing to a server. A Worker gets them where `fetch` would
// otherwise fail, and so does any client of a server behind Cloudflare.
// https://developers.cloudflare.com/support/troubleshooting/http-status-codes/cloudflare-5xx-errors/

const CAUSES: ReadonlyMap<number, string> = new Map([
  [521, "the server refused Cloudflare's connection"],
  [523, "Cloudflare has no route to the server"],
  [525, "Cloudflare's TLS handshake with the server failed"],
  [526, "Cloudflare does not trust the server's certificate, which must come from a public CA"],
]);

/** Why the request never reached the server, or null if this status does not prove that. */
export const unsentCause = (status: number): string | null => CAUSES.get(status) ?? null;

/** The status for a message, with its cause if nothing was sent. */
export function statusWithCause(status: number): string {
  const cause = unsentCause(status);
  return cause === null ? String(status) : `${status} (${cause})`;
}
