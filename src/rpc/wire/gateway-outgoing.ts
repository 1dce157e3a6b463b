// Calls other datacenters through their gateways: `POST https://host[:port]<path>` with binary bodies and the gateway's
// token. These calls rely on TLS and are not sealed. Calls to any other address use the normal transport.
import { WITNESS_PREFIX } from "../../config/witness-path.ts";
import type { Timers } from "../../host/timers.ts";
import type { CallCarrier, CallTracker, Peers } from "../../platform.ts";
import { OperationalError } from "../../types/error.ts";
import { text } from "../../util/bytes.ts";
import { unsentCause } from "../../util/unsent-status.ts";
import { readReply } from "./read-reply.ts";
import { SingleCall } from "../link/single-call.ts";
import { CERTIFICATE_REQUIRED } from "../seal/tls-policy.ts";

/** Dependencies of `GatewayPeers`. */
export interface GatewayPeersOptions {
  /** The transport for addresses that are not gateways. */
  readonly others: Peers;
  fetch(request: Request, address: string): Promise<Response>;
  readonly timers: Timers;
  /** Returns the token for an address: "" if it needs none, null if it is not a gateway. */
  token(address: string): string | null;
  /** Returns a query string to append to each call to a gateway. */
  query?(address: string): string;
}

/** Matches errors from a connection that was never established, so the request cannot have arrived. */
const UNSENT =
  /ECONNREFUSED|ConnectionRefused|EHOSTUNREACH|ENETUNREACH|ENOTFOUND|EAI_AGAIN|CONNECT_TIMEOUT|Connection refused|Unable to connect|dns error|connect error|a tunnel to|certificate|CERT_|SELF_SIGNED|ERR_TLS|ERR_SSL|Too many subrequests/i;
/** Captures the human-readable part of an OpenSSL error. */
const OPENSSL = /^[0-9A-F]+:error:[0-9A-F]+:[^:]*:[^:]*:([^:]*):[\s\S]*$/;
/**
 * Other links are measured by their handshakes, but `fetch` hides those. So a call has this much more time until one is
 * answered.
 */
const HANDSHAKES_MS = 2000;
const REASON_BYTES_MAX = 300;
const PAGE_BYTES_MAX = 16_384;
const BAD_REQUEST = 400;
const UNAUTHORIZED = 401;
const FORBIDDEN = 403;
const NOT_FOUND = 404;
const TOO_LARGE = 413;
const TOO_MANY = 429;
const REDIRECTS = 300;
const BAD_GATEWAY = 502;
const GATEWAY_TIMEOUT = 504;

/** A transport that reaches both agents and gateways. */
export class GatewayPeers implements Peers {
  readonly #options: GatewayPeersOptions;

  constructor(options: GatewayPeersOptions) {
    this.#options = options;
  }

  /** @throws as `Peers.call`. */
  readonly call: Peers["call"] = (address, path, body, timeoutMs, sending, datacenter, tracker) => {
    const { others, token } = this.#options;
    const secret = address.startsWith("http") ? token(address) : null;
    if (secret === null && address.includes(WITNESS_PREFIX))
      return Promise.reject(
        new OperationalError("unreachable", `${address}: this server needs a witness block that names this witness`),
      );
    return secret === null
      ? others.call(address, path, body, timeoutMs, sending, datacenter, tracker)
      : this.#post(address, path, body, timeoutMs, secret, tracker);
  };

  /** Ends a late call itself. An abort may not end the fetch if its Request has been garbage-collected. */
  #post(
    address: string,
    path: string,
    body: Uint8Array,
    timeoutMs: number,
    token: string,
    tracker: CallTracker | undefined,
  ): Promise<Uint8Array> {
    const { timers } = this.#options;
    const controller = new AbortController();
    return new Promise((resolve, reject) => {
      const timeOut = (): void => {
        reject(new OperationalError("timeout", `${address}: no answer in time`));
        controller.abort();
      };
      let timer = tracker === undefined ? timers.after(timeoutMs, timeOut) : null;
      const carriedBy = (carrier: CallCarrier): void => {
        if (tracker!.link.roundTripMs !== null) tracker!.carriedBy(carrier);
        else timer = timers.after(Math.min(HANDSHAKES_MS, timeoutMs), () => tracker!.carriedBy(carrier));
      };
      const tracked = tracker && { kind: tracker.kind, link: tracker.link, carriedBy, sent: () => {} };
      const call = new SingleCall(() => timers.now, timeOut, tracked);
      this.#fetch(address, path, body, token, controller.signal, call)
        .finally(() => timers.cancel(timer))
        .then(resolve, reject);
    });
  }

  async #fetch(
    address: string,
    path: string,
    body: Uint8Array,
    token: string,
    signal: AbortSignal,
    call: SingleCall,
  ): Promise<Uint8Array> {
    try {
      const response = await this.#options.fetch(
        new Request(`${address}${path}${this.#options.query?.(address) ?? ""}`, {
          method: "POST",
          headers: {
            "Content-Type": "application/octet-stream",
            ...(token === "" ? {} : { Authorization: `Bearer ${token}` }),
          },
          body: body as Uint8Array<ArrayBuffer>,
          redirect: "manual",
          signal,
        }),
        address,
      );
      const bytes = await readReply(response, (length) => call.received(length));
      if (response.ok) return bytes;
      if (response.status === CERTIFICATE_REQUIRED)
        throw new OperationalError("unreachable", `${address}: ${text(bytes.subarray(0, REASON_BYTES_MAX))}`);
      throw witnessFailure(address, response, bytes) ?? refusal(address, response.status);
    } catch (error) {
      if (error instanceof OperationalError) throw error;
      const said = wordsOf(error);
      const code = UNSENT.test(said) ? "unreachable" : "outcome-unknown";
      throw new OperationalError(code, `${address}: ${said}`, { cause: error });
    }
  }
}

/** Passes on why a witness cannot work, such as a quota that is used up. */
function witnessFailure(address: string, { status, headers }: Response, body: Uint8Array): OperationalError | null {
  if (!address.includes(WITNESS_PREFIX) || (status !== TOO_MANY && status < 500)) return null;
  const said = text(body.subarray(0, PAGE_BYTES_MAX));
  // With Cloudflare's error 1027 the Worker does not run, so it cannot say so itself.
  const why =
    status === TOO_MANY && /\b1027\b/.test(said)
      ? "the account has used up the free plan's daily quota of Worker requests: wait for 00:00 UTC, or change the plan"
      : headers.get("content-type")?.startsWith("text/plain") && said.slice(0, REASON_BYTES_MAX).trim();
  return why ? new OperationalError("outcome-unknown", `${address}: it answered ${status}: ${why}`) : null;
}

/** Converts an unsuccessful HTTP status to an error. */
function refusal(address: string, status: number): OperationalError {
  const cause = unsentCause(status);
  if (cause !== null) return new OperationalError("unreachable", `${address}: it answered ${status}: ${cause}`);
  const isRefused = status === UNAUTHORIZED || status === FORBIDDEN;
  if (isRefused && address.includes(WITNESS_PREFIX))
    return new OperationalError(
      "unreachable",
      `${address}: it answered ${status}: witness.token must match the Worker's PROCONSUL_TOKEN`,
    );
  if (isRefused)
    return new OperationalError(
      "unreachable",
      `${address}: it answered ${status}: its gateway_token must match the token in this agent's remote_datacenters; a client agent's gateway_token must match the Worker's PROCONSUL_TOKEN`,
    );
  if (status === NOT_FOUND && address.includes(WITNESS_PREFIX))
    return new OperationalError(
      "unreachable",
      `${address}: it answered ${status}: the Worker's WITNESS_FOR must name this datacenter`,
    );
  if (status === NOT_FOUND || (status >= REDIRECTS && status < 400))
    return new OperationalError(
      "unreachable",
      `${address}: it answered ${status}: this address is not a datacenter's gateway`,
    );
  if (status === TOO_LARGE)
    return new OperationalError(
      "payload-too-large",
      `${address}: it answered ${status}: the request is too large to be forwarded; send it to that datacenter directly`,
    );
  const why =
    status >= BAD_GATEWAY && status <= GATEWAY_TIMEOUT
      ? ": the gateway behind the proxy does not answer"
      : status === BAD_REQUEST && address.startsWith("http:")
        ? ": it may require https://"
        : "";
  // A proxy may have forwarded the request before it failed.
  return new OperationalError("outcome-unknown", `${address}: it answered ${status}${why}`);
}

/** Joins the messages and codes of an error and its causes, where runtimes put the details. */
export function wordsOf(error: unknown): string {
  const words = new Set<string>();
  let inner = error;
  while (inner instanceof Error) {
    if (inner.message !== "") words.add(inner.message.replace(OPENSSL, "$1"));
    const { code } = inner as Error & { code?: unknown };
    if (typeof code === "string" && ![...words].some((word) => word.includes(code))) words.add(code);
    inner = inner.cause;
  }
  const said = [...words].join(": ");
  for (const [sign, meaning] of MEANINGS) if (sign.test(said)) return `${said}: ${meaning}`;
  return said;
}

/** Hints for common TLS errors. */
const MEANINGS: readonly [RegExp, string][] = [
  [/WRONG_VERSION_NUMBER/, "this address does not use TLS"],
  [
    /SELF_SIGNED|UNABLE_TO_VERIFY|UNABLE_TO_GET_ISSUER|UnknownIssuer/,
    "its certificate authority is not trusted: set NODE_EXTRA_CA_CERTS to a file with the CA certificate",
  ],
];
