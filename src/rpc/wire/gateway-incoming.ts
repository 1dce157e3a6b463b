// Accepts calls from datacenters that reach this one through a single address (`ports.gateway`), and checks their path
// and token. These calls are not sealed. They rely on TLS, which a proxy or the runtime terminates.
import { OperationalError } from "../../types/error.ts";
import { utf8 } from "../../util/bytes.ts";
import { FORWARD_PATH, SNAPSHOT_PART_PATH } from "../forward/forward-request.ts";
import { PING_PATH } from "../servers/ping.ts";
import { encodeError } from "./envelope.ts";
import type { PeerDispatcher } from "./peer-calls.ts";
import type { RefusalLog } from "../seal/refusal-log.ts";
import type { AnyRequest } from "../request.ts";

/** The checks that the gateway shares with the HTTP port. */
export interface GatewayGuard {
  mayWrite(address: string): boolean;
  /** @throws OperationalError if the HTTP port would refuse the request. */
  check(request: AnyRequest, mayWrite: boolean): void;
}

/** The `from` of a call by another object of the same Worker. It has the same settings, and has applied them. */
export const SAME_WORKER = "this Worker";

/** What a caller may do, by its address. */
export type GatewayCaller = "reader" | "writer" | "unchecked";

/** Options of `GatewayDispatcher`. */
export interface GatewayDispatcherOptions {
  readonly dispatchers: Readonly<Record<GatewayCaller, PeerDispatcher>>;
  /** The token that callers must present, or "" to allow any caller. */
  readonly token: string;
  readonly refusals: RefusalLog;
}

const UNAUTHORIZED = 401;
const NOT_FOUND = 404;
/** All that a gateway serves. */
const PATHS: ReadonlySet<string> = new Set([FORWARD_PATH, PING_PATH, SNAPSHOT_PART_PATH]);

/** Handles incoming calls from other datacenters. */
export class GatewayDispatcher {
  /** Set by the HTTP API before the agent starts. */
  guard: GatewayGuard | null = null;
  readonly #options: GatewayDispatcherOptions;
  #token = "";
  #shown = utf8("");

  constructor(options: GatewayDispatcherOptions) {
    this.#options = options;
    this.setToken(options.token);
  }

  /** Replaces the required token. "" allows any caller. */
  setToken(token: string): void {
    this.#token = token;
    this.#shown = utf8(`Bearer ${token}`);
  }

  /**
   * Checks a call before its body is read. Returns the HTTP status to refuse it with, or null if it is allowed.
   * @param authorization the Authorization header, or null.
   * @param from the caller's IP address.
   */
  refusal(path: string, authorization: string | null, from: string): number | null {
    const { refusals } = this.#options;
    if (!PATHS.has(path)) return NOT_FOUND;
    if (this.#token === "" || isSame(utf8(authorization ?? ""), this.#shown)) return null;
    refusals.note(
      from,
      authorization === null
        ? "a call to the gateway without a token: set the token in the caller's remote_datacenters to this agent's gateway_token"
        : "a call to the gateway with a token that does not match gateway_token",
    );
    return UNAUTHORIZED;
  }

  /** Handles an allowed call from the IP address `from`. Never rejects: errors are encoded in the reply. */
  handle(path: string, bytes: Uint8Array, from: string): Promise<Uint8Array> {
    const caller = from === SAME_WORKER ? "unchecked" : this.guard?.mayWrite(from) === false ? "reader" : "writer";
    if (PATHS.has(path)) return this.#options.dispatchers[caller].handle(path, bytes, from);
    const error = new OperationalError("unsupported", `a gateway does not accept calls to ${path}`);
    return Promise.resolve(encodeError(error));
  }
}

/** Compares in constant time. */
function isSame(a: Uint8Array, b: Uint8Array): boolean {
  let differing = a.length ^ b.length;
  for (const [at, byte] of b.entries()) differing |= byte ^ (a[at] ?? 0);
  return differing === 0;
}
