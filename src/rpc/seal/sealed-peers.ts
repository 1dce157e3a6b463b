// The encryption layer below `PeerClient` and `PeerDispatcher`. `SealedPeers` handles outgoing calls and
// `SealedDispatcher` incoming ones. An agent without a key skips this layer.
//
// A call is sealed for one run of one agent. To learn the boot ID at an address, the caller sends an empty probe
// addressed to `NOBODY`. A call addressed to an earlier run also returns the current id, and is then sealed again.
//
// A call that cannot be decrypted gets an unencrypted one-byte reason, the same for every decryption failure. A call
// that is decrypted but refused (clock skew, replay) gets a sealed error. Both sides log refusals, with a rate limit.
//
// On a TLS connection that has proved the key, calls need no seal (proven-connections.ts).
import type { CallTracker, Peers, Platform, TlsConnection } from "../../platform.ts";
import { type ErrorSubcode, OperationalError } from "../../types/error.ts";
import { equal } from "../../util/bytes.ts";
import { TwoGenerationCache } from "../../util/two-generation-cache.ts";
import { decodeReply, encodeError } from "../wire/envelope.ts";
import { IncomingProofs, OutgoingProofs } from "./proven-connections.ts";
import type { RefusalLog } from "./refusal-log.ts";
import {
  CLOCK_SKEW_MS,
  NOBODY,
  type OpenedAnswer,
  type OpenedRequest,
  type RingKey,
  type Seal,
  type SealedRequest,
} from "./seal.ts";
import {
  ANSWER,
  decodeNotice,
  encodeNotice,
  isSealed,
  NO_KEY,
  NOT_OURS,
  OTHER_TARGET,
  REFUSAL,
  UNREADABLE,
} from "./sealed-form.ts";

/** Handles a call from an IP address. `isSealed` means that the caller proved it has a key. Never rejects. */
export type CallHandler = (path: string, bytes: Uint8Array, from: string, isSealed: boolean) => Promise<Uint8Array>;

/** Dependencies of `SealedPeers` and `SealedDispatcher`. */
export interface SealedOptions {
  seal: Seal;
  now: Platform["now"];
  wall: Platform["wall"];
  refusals: RefusalLog;
}

/** The capacity of the cache of boot IDs. The half that it retains must hold a pool of 5,000. */
const ADDRESSES_MAX = 16_384;
/** Attempts per call. Several agents may share one address and reply in turn. */
const TRIES = 4;
const EMPTY = new Uint8Array(0);

const NOTICES: ReadonlyMap<number, string> = new Map([
  [NOT_OURS, "the peer has no key that decrypts this agent's calls: give both agents the same `encrypt` key"],
  [UNREADABLE, "the peer runs a version with a different encryption format"],
  [NO_KEY, "the peer has no `encrypt` key, but this agent has one: give it the same key"],
]);

/** The run that last replied at an address, and the first key in our ring that it also has. */
interface Target {
  readonly bootId: Uint8Array;
  readonly key: RingKey;
  /** The ring version at the time of the probe. The address is probed again when the keys change. */
  readonly version: number;
}

/** A tracker for the probe that precedes a call. It does not report the call as sent when only the probe has left. */
const forProbe = (tracker: CallTracker): CallTracker => ({
  kind: tracker.kind,
  link: tracker.link,
  carriedBy: (carrier) => tracker.carriedBy(carrier),
  sent: () => {},
});

/** Seals outgoing calls and opens their replies. */
export class SealedPeers implements Peers {
  readonly #peers: Peers;
  readonly #options: SealedOptions;
  readonly #targets = new TwoGenerationCache<string, Target>(ADDRESSES_MAX);
  readonly #proofs: OutgoingProofs;

  constructor(peers: Peers, options: SealedOptions) {
    this.#peers = peers;
    this.#proofs = new OutgoingProofs(options.seal);
    this.#options = options;
  }

  /** @throws as `Peers.call`; `refused` if the peer does not accept this agent's sealed calls. */
  readonly call: Peers["call"] = async (address, path, body, timeoutMs, sending, datacenter, tracker) => {
    const { seal, now } = this.#options;
    const connection = this.#peers.connectionFor?.({ address, path, body, datacenter, tracker }) ?? null;
    if (connection !== null && this.#proofs.isProven(connection)) {
      const reply = await connection.call(path, body, timeoutMs, tracker);
      if (decodeNotice(reply) === null) return reply;
      // The peer has removed the key of the proof, and has not run the call. It may have another of our keys.
      this.#proofs.forget(connection);
      this.#targets.delete(address);
    }
    const endMs = now() + timeoutMs;
    /** How many of our keys the peer has rejected. */
    let lacking = 0;
    for (let tries = 0; tries < TRIES; tries += 1) {
      // A reply to a probe is progress, so a tracked call gets its whole time again.
      const leftMs = tracker === undefined ? endMs - now() : timeoutMs;
      if (leftMs <= 0) break;
      const { ring, version } = seal;
      const known = this.#targets.get(address);
      const target = known?.version === version ? known : null;
      const key = target?.key ?? (ring[lacking % ring.length] as RingKey);
      if (connection !== null && target !== null) void this.#proofs.prove(connection, path, key);
      const sealedMs = now();
      const request = await seal.request(path, target?.bootId ?? NOBODY, target === null ? EMPTY : body, key);
      const tracked = target === null && tracker !== undefined ? forProbe(tracker) : tracker;
      const reply = this.#peers.call(address, path, request.bytes, leftMs, sending, datacenter, tracked);
      const answer = await this.#open(address, path, request, target, reply);
      if (typeof answer === "number") {
        // During key rotation the peer may not have the newest key yet, so try the next one.
        lacking += 1;
        tries -= 1;
        if (target === null && answer === NOT_OURS && lacking < ring.length) continue;
        throw this.#noticed(
          address,
          NOTICES.get(answer) ?? "it gave no reason",
          answer === UNREADABLE ? undefined : "gossip-key",
        );
      }
      if (answer.kind === OTHER_TARGET) this.#targets.set(address, { bootId: answer.from, key, version });
      else if (answer.kind === ANSWER && target !== null) return answer.body;
      else throw this.#refused(address, answer, now() - sealedMs);
    }
    throw new OperationalError(
      "unreachable",
      `${address}: the agent at this address kept changing, or did not reply in time`,
      { subcode: "no-answer" },
    );
  };

  async #open(
    address: string,
    path: string,
    request: SealedRequest,
    target: Target | null,
    replying: Promise<Uint8Array>,
  ): Promise<OpenedAnswer | number> {
    let reply: Uint8Array;
    try {
      reply = await replying;
    } catch (error) {
      // A probe has no effect, so the real call certainly did not arrive.
      if (target !== null || !(error instanceof OperationalError)) throw error;
      throw new OperationalError("unreachable", error.message, {
        cause: error,
        isRefused: error.isRefused,
        subcode: error.subcode,
      });
    }
    const answer = await this.#options.seal.openAnswer(path, request, reply);
    if (answer !== null) return answer;
    // An unauthenticated reply may be forged. It proves nothing about the call and must not cause it to be resent.
    if (target !== null) this.#targets.delete(address);
    const notice = decodeNotice(reply) ?? 0;
    if (NOTICES.has(notice)) return notice;
    throw this.#noticed(
      address,
      isSealed(reply)
        ? "the reply does not match the call, or is sealed with a different key"
        : "it answered in the clear: this agent has an `encrypt` key, but the peer does not",
      "gossip-key",
    );
  }

  #noticed(address: string, why: string, subcode: ErrorSubcode | undefined): OperationalError {
    this.#options.refusals.note(address, why);
    return new OperationalError("refused", `${address}: ${why}`, { subcode });
  }

  #refused(address: string, { kind, body, name }: OpenedAnswer, tookMs: number): OperationalError {
    let why = "it sent an unexpected reply";
    if (kind === REFUSAL) {
      try {
        decodeReply(body);
      } catch (error) {
        if (error instanceof OperationalError) {
          const lateMs = error.offsetMs ?? 0;
          if (lateMs > 0 && lateMs - tookMs < CLOCK_SKEW_MS / 2) return tooLate(address, name, tookMs);
          this.#options.refusals.note(address, error.message);
          return new OperationalError(error.code, `${address} (${name}): ${error.message}`, {
            subcode: error.subcode,
            offsetMs: error.offsetMs,
          });
        }
      }
    } else this.#options.refusals.note(address, why);
    return new OperationalError("refused", `${address} (${name}): ${why}`);
  }
}

/** The caller's own clock shows that the call was slow, so the clocks are not to blame. */
const tooLate = (address: string, name: string, tookMs: number): OperationalError =>
  new OperationalError(
    "refused",
    `${address} (${name}): the call was refused as too old, after ${Math.round(tookMs / 1000)} s on its way: ` +
      "the link is overloaded, or that agent was stalled. Nothing was done, so you can repeat it",
  );

/** Opens incoming calls and seals their replies. */
export class SealedDispatcher {
  readonly #handle: CallHandler;
  readonly #options: SealedOptions;
  readonly #takesClear: boolean;
  readonly #proofs: IncomingProofs;
  /** By sender, the newest call that is being opened. */
  readonly #opening = new Map<string, Promise<unknown>>();

  /** @param takesClear whether to accept unencrypted calls too (`encrypt_verify_incoming` is false). */
  constructor(handle: CallHandler, options: SealedOptions, takesClear: boolean) {
    this.#handle = handle;
    this.#options = options;
    this.#takesClear = takesClear;
    this.#proofs = new IncomingProofs(options.seal);
  }

  /** Handles a call. Never rejects. */
  handle(path: string, bytes: Uint8Array, from: string, connection?: TlsConnection): Promise<Uint8Array> {
    if (isSealed(bytes)) return this.#open(path, bytes, from, connection);
    const proof = connection === undefined ? "unproven" : this.#proofs.stateOf(connection);
    if (proof === "revoked") return Promise.resolve(encodeNotice(NOT_OURS));
    if (proof === "proven") {
      const handle = (): Promise<Uint8Array> => this.#handle(path, bytes, from, true);
      return this.#opening.get(from)?.then(handle, handle) ?? handle();
    }
    if (this.#takesClear) return this.#handle(path, bytes, from, false);
    this.#options.refusals.note(from, "a call in the clear: the caller has no `encrypt` key");
    return Promise.resolve(encodeError(inTheClear()));
  }

  async #open(path: string, bytes: Uint8Array, from: string, connection?: TlsConnection): Promise<Uint8Array> {
    const { seal, refusals } = this.#options;
    // A large call takes longer to open. Raft would refuse the entries of a small one that overtook it.
    const earlier = this.#opening.get(from);
    const own = seal.openRequest(path, bytes);
    const opening =
      earlier === undefined
        ? own
        : earlier.then(
            () => own,
            () => own,
          );
    this.#opening.set(from, opening);
    const request = await opening;
    if (this.#opening.get(from) === opening) this.#opening.delete(from);
    if (request === "not-ours") {
      refusals.note(from, "No installed keys could decrypt the message: the caller has a different `encrypt` key");
      return encodeNotice(NOT_OURS);
    }
    if (request === "unreadable") {
      refusals.note(from, "an encrypted call in an unknown format: the caller runs a different version");
      return encodeNotice(UNREADABLE);
    }
    if (request.outcome === "opened") {
      const answer = await this.#handle(path, request.body, from, true);
      return seal.answer(ANSWER, path, request, answer);
    }
    if (request.outcome === "other-target") {
      // Neither case is logged: first contact starts with a probe, and calls to an old run follow every restart.
      if (!equal(request.message.to, NOBODY)) refusals.count += 1;
      const isProof = connection !== undefined && this.#proofs.take(connection, request);
      return seal.answer(OTHER_TARGET, path, request, isProof ? connection.binding : EMPTY);
    }
    const refusal = this.#refusal(request);
    refusals.note(from, `from ${request.message.name}: ${refusal.message}`);
    return seal.answer(REFUSAL, path, request, encodeError(refusal));
  }

  #refusal({ outcome, message }: OpenedRequest): OperationalError {
    if (outcome === "clock")
      return new OperationalError(
        "refused",
        `the clocks differ by more than ${CLOCK_SKEW_MS / 1000} s, or the call was held up or replayed: ` +
          `it was sealed at ${new Date(message.timeMs).toISOString()} and arrived at ${new Date(this.#options.wall()).toISOString()}`,
        { subcode: "clock-skew", offsetMs: Math.round(this.#options.wall() - message.timeMs) },
      );
    // The original call may have been executed.
    return new OperationalError("outcome-unknown", "the call is a duplicate or far out of order: treated as a replay");
  }
}

/** The reply of an agent without a key to an encrypted call. Null if the call is not encrypted. */
export function noKeyHere(bytes: Uint8Array): Promise<Uint8Array> | null {
  return isSealed(bytes) ? Promise.resolve(encodeNotice(NO_KEY)) : null;
}

function inTheClear(): OperationalError {
  return new OperationalError(
    "refused",
    "this agent takes encrypted calls only: give the calling agent the same `encrypt` key " +
      "(while you roll out keys, set encrypt_verify_incoming = false here to accept unencrypted calls)",
    { subcode: "gossip-key" },
  );
}
