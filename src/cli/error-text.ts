// Formats errors like Consul's command line. Runtimes report connection failures differently, and scripts should not
// have to care.
import { MAY_HAVE_HAPPENED } from "../client/exchange.ts";
import { ClientError } from "../client/transport.ts";
import { CliError } from "./cli-error.ts";

const RESET = "read: connection reset by peer";
/** Each runtime's words for a failed connection, and Go's words for the same failure. */
const reasons: readonly [RegExp, string][] = [
  [/ECONNREFUSED|ConnectionRefused|connection refused|Unable to connect/i, "connect: connection refused"],
  [/ENOTFOUND|EAI_AGAIN|FailedToResolve|failed to lookup address|dns error/i, "lookup: no such host"],
  [/ECONNRESET|EPIPE|ConnectionClosed|connection reset|socket hang up|other side closed/i, RESET],
  [/EHOSTUNREACH|no route to host/i, "connect: no route to host"],
  [/ENOENT/, "connect: no such file or directory"],
  [/EACCES/, "connect: permission denied"],
  [/ETIMEDOUT|timed out|Timeout/i, "i/o timeout"],
];

/** Matches each runtime's error for a TLS handshake with a server that does not speak TLS. */
const PLAIN = /wrong[ _]version[ _]number|InvalidContentType|packet length too long/i;

/** Failed handshakes, each with what to do about it. */
const handshakes: readonly [RegExp, string][] = [
  [/certificate[ _]?required/i, "tls: the agent requires a client certificate. Set -client-cert and -client-key."],
  [
    /alert.*(?:unknown[ _]?ca|certificate|decrypt[ _]?error)/i,
    "tls: the agent did not accept the client certificate, or none was given. Check -client-cert and -client-key.",
  ],
  [
    /CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/,
    "x509: certificate has expired or is not yet valid. Check the clock, or renew the agent's certificate.",
  ],
  [
    // Deno reports an expired certificate this way too.
    /UNABLE_TO_VERIFY_LEAF|UNABLE_TO_GET_ISSUER|SELF_SIGNED_CERT|CERT_SIGNATURE_FAILURE|UnknownIssuer/,
    "x509: certificate signed by unknown authority. Set -ca-file or CONSUL_CACERT to the agent's CA, and check that neither certificate has expired.",
  ],
];

/** Returns the message of any error. Connection failures use Go's wording. */
export function errorText(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  if (!(error instanceof ClientError) || error.status !== 0 || error.cause === undefined) return error.message;
  // No address of a list in `-http-addr` has answered. That error names each of them, and is worded already.
  if (error.cause instanceof ClientError && error.cause.cause instanceof AggregateError) return error.cause.message;
  const [, request, url] = /^(\w+ "([^"]*)"): /.exec(error.message) ?? [];
  if (request === undefined || url === undefined) return error.message;
  const { code, unixSocket } = error.cause as { code?: string; unixSocket?: string };
  const inner = (error.cause as { cause?: { code?: string } }).cause?.code;
  const detail = `${code ?? ""} ${inner ?? ""} ${error.message.slice(request.length + 2)}`;
  if (PLAIN.test(detail))
    return `${request}: http: server gave HTTP response to HTTPS client. Write http:// in the address, and unset CONSUL_HTTP_SSL.`;
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID")
    return `${error.message}. Set -tls-server-name to a name in the agent's certificate.`;
  const handshake = handshakes.find(([form]) => form.test(detail));
  if (handshake !== undefined) return `${request}: ${handshake[1]}`;
  const found = reasons.find(([form]) => form.test(detail));
  if (found === undefined) return error.message;
  // Some servers refuse a client certificate by closing the connection, without an alert.
  const hint = url.startsWith("https:") && found[1] === RESET ? ". Check -client-cert and -client-key." : "";
  const place = unixSocket === undefined ? `tcp ${hostPort(url)}` : `unix ${unixSocket}`;
  const doubt = found[1] === RESET && error.message.endsWith(MAY_HAVE_HAPPENED) ? MAY_HAVE_HAPPENED : "";
  return `${request}: dial ${place}: ${found[1]}${doubt}${hint}`;
}

function hostPort(url: string): string {
  const { hostname, port, protocol } = new URL(url);
  return `${hostname}:${port || (protocol === "https:" ? 443 : 80)}`;
}

/** For `catch`: ends the command with `<what>: <the error>`. */
export function failed(what: string): (error: unknown) => never {
  return (error) => {
    throw new CliError(`${what}: ${errorText(error)}`, { cause: error });
  };
}

/** Runs `work`, and ends the command as `failed` does if it throws or rejects. */
export async function attempt<T>(what: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    return failed(what)(error);
  }
}
