// What differs between the three sorts of single calls: gossip, control calls, and all others. That includes their
// errors, by whose codes the callers decide. Only `unreachable` says that a call has not arrived, so only after that
// one may a write be sent to another server.
import type { CallKind } from "../../../src/platform.ts";
import { CERTIFICATE_REQUIRED } from "../../../src/rpc/seal/tls-policy.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { text } from "../../../src/util/bytes.ts";
import { PEER_BODY_BYTES_MAX } from "../../peer-call-limits.ts";
import { dialTimeout } from "../sockets/dial-error.ts";
import { GOSSIP_BODY_BYTES_MAX } from "./gossip-listener.ts";
import type { IdleLimits } from "./idle-connections.ts";

/** The rules for one sort of call. Each sort has its own connections, so that none delays another. */
export interface CallRules extends IdleLimits {
  /**
   * A peer may close an idle connection just as a call goes out on it. That looks the same as a peer that has carried
   * out the call and then died. So only a call that does no harm if it arrives twice may be sent again.
   */
  readonly mayResend: boolean;
  /** The call's tracker also times the wait for a connection. Otherwise the call's own timeout does. */
  readonly tracksDial: boolean;
  /** How many calls to one address may be under way. More wait their turn. */
  readonly callsMax: number;
  /** A call with a longer body gets a connection of its own. */
  readonly pooledBytesMax: number;
  readonly replyBytesMax: number;
  /** How long a connection may take to open. It is kept for the next call if this one has timed out by then. */
  dialMs(timeoutMs: number): number;
  /** The error if no connection could be opened. */
  dialFailed(error: OperationalError): OperationalError;
  /** The error if the call's time ends before it has a connection. */
  dialLate(address: string): OperationalError;
  /** The error if the connection ends before the first byte of a reply. */
  hungUp(address: string, cause: Error | null): OperationalError;
  /** The error for a status other than 200. */
  refused(address: string, status: number, body: Uint8Array): OperationalError;
}

/** The error for a reply that no agent would send. */
export const foreignReply = (address: string, why: string, cause?: Error | null): OperationalError =>
  new OperationalError("outcome-unknown", `${address}: ${why}`, { subcode: "foreign-peer", cause });

/** The error for a connection that ends before the reply is whole. */
export const cutShort = (address: string, cause: Error | null): OperationalError =>
  new OperationalError("outcome-unknown", `${address}: the connection ended before its answer`, { cause });

/** HashiCorp's Consul speaks Serf and its own protocol on the gossip ports, and hangs up on our calls. */
const MAY_BE_CONSUL =
  "it ended the connection without an answer. If that is an agent of HashiCorp's Consul, it speaks another protocol. " +
  "Proconsul agents can only join each other: use the address of a Proconsul agent";

const GOSSIP: CallRules = {
  mayResend: true,
  // A tracker gives a large call more time, but one to a dead address must fail as soon as a probe does.
  tracksDial: false,
  callsMax: Infinity,
  // Longer calls are push-pulls.
  pooledBytesMax: 16 * 1024,
  replyBytesMax: GOSSIP_BODY_BYTES_MAX,
  // A connection should last until its member's next probe, because a TLS handshake costs more than all other idle
  // work. The listeners of every release wait 60 s. Probes rotate through all members, so only a few stay open.
  idleMs: 50_000,
  totalMax: 32,
  perAddressMax: Infinity,
  dialMs: (timeoutMs) => 2 * timeoutMs,
  dialFailed: (error) => error,
  dialLate: dialTimeout,
  hungUp: (address, cause) => foreignReply(address, MAY_BE_CONSUL, cause),
  refused(address, status) {
    if (status === 404) {
      const message = `${address}: the peer does not serve this gossip pool; check the port`;
      return new OperationalError("unsupported", message, { subcode: "foreign-peer" });
    }
    if (status !== CERTIFICATE_REQUIRED) return foreignReply(address, `it answered ${status}`);
    const message = `${address}: it has verify_gossip on and accepts no certificate of this agent; its log says why`;
    return new OperationalError("outcome-unknown", message, { subcode: "own-certificate" });
  },
};

const OTHER: CallRules = {
  mayResend: false,
  tracksDial: true,
  callsMax: Infinity,
  pooledBytesMax: Infinity,
  replyBytesMax: PEER_BODY_BYTES_MAX,
  // The server port waits 120 s.
  idleMs: 30_000,
  totalMax: Infinity,
  perAddressMax: 64,
  dialMs: () => 10_000,
  dialFailed: (cause) => new OperationalError("unreachable", cause.message, { cause }),
  dialLate: (address) =>
    new OperationalError("unreachable", `${address}: no connection in time`, { subcode: "no-answer" }),
  hungUp: cutShort,
  // The listener checks the certificate before it reads the call.
  refused: (address, status, body) =>
    status === CERTIFICATE_REQUIRED
      ? new OperationalError("unreachable", `${address}: ${text(body)}`, { subcode: "own-certificate" })
      : foreignReply(address, `it answered ${status}`),
};

const CONTROL: CallRules = { ...OTHER, callsMax: 16, perAddressMax: 16 };

/** Whether a call is gossip. */
export const isGossipPath = (path: string): boolean => path.startsWith("/gossip/");

/** The rules for a call. */
export const rulesFor = (path: string, kind: CallKind | undefined): CallRules =>
  isGossipPath(path) ? GOSSIP : kind === "control" ? CONTROL : OTHER;
