// Formats errors like Consul's command line. Runtimes report connection failures differently, and scripts should not
// have to care.
import { ClientError } from "../client/transport.ts";

const reasons: readonly [RegExp, string][] = [
  [/ECONNREFUSED|ConnectionRefused|connection refused|Unable to connect/i, "connect: connection refused"],
  [/ENOTFOUND|EAI_AGAIN|FailedToResolve|failed to lookup address|dns error/i, "lookup: no such host"],
  [/ECONNRESET|ConnectionClosed|connection reset|socket hang up|other side closed/i, "read: connection reset by peer"],
  [/EHOSTUNREACH|no route to host/i, "connect: no route to host"],
  [/ENOENT/, "connect: no such file or directory"],
  [/ETIMEDOUT|timed out|Timeout/i, "i/o timeout"],
];

/** Matches each runtime's error for a TLS handshake with a server that does not speak TLS. */
const PLAIN = /wrong[ _]version[ _]number|InvalidContentType|packet length too long/i;

/** Returns the message of any error. Connection failures use Go's wording. */
export function errorText(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  if (!(error instanceof ClientError) || error.status !== 0 || error.cause === undefined) return error.message;
  const [, request, url] = /^(\w+ "([^"]*)"): /.exec(error.message) ?? [];
  if (request === undefined || url === undefined) return error.message;
  const { code } = error.cause as { code?: string };
  const inner = (error.cause as { cause?: { code?: string } }).cause?.code;
  const detail = `${code ?? ""} ${inner ?? ""} ${error.message.slice(request.length + 2)}`;
  if (PLAIN.test(detail))
    return `${request}: http: server gave HTTP response to HTTPS client. Write http:// in the address.`;
  const found = reasons.find(([form]) => form.test(detail));
  return found === undefined ? error.message : `${request}: dial tcp ${hostPort(url)}: ${found[1]}`;
}

function hostPort(url: string): string {
  const { hostname, port, protocol } = new URL(url);
  return `${hostname}:${port || (protocol === "https:" ? 443 : 80)}`;
}
