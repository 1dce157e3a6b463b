// Encrypted calls between agents, below `PeerClient` and `PeerDoor`: `SealedPeers` seals what goes out and opens the answers,
// `SealedDoor` opens what comes in and seals what it is answered. An agent without a key passes all on as it is.
//
// A call is sealed for one life of one agent. Who does not know who is at an address asks with an empty call for nobody: the
// answer says who is there. So does the answer to a call for who was there before; the call is then sealed anew.
//
// What cannot be opened is answered in the clear with why in one byte, the same for all that fails to open; what was opened and
// is refused nevertheless (another clock, a replay) with a sealed text. Both sides log it, at most every few seconds.
import type { Peers, Platform } from "../platform.ts";
import { OperationalError } from "../types/error.ts";
import { equal } from "../util/bytes.ts";
import { TwoGenerationCache } from "../util/two-generation-cache.ts";
import { decodeReply, encodeError } from "./envelope.ts";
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

/** Answers a call from an IP address; with `isSealed` the caller has shown that it has a key. Never rejects. */
export type DoorHandle = (path: string, bytes: Uint8Array, from: string, isSealed: boolean) => Promise<Uint8Array>;

/** What both directions need. */
export interface SealedOptions {
  seal: Seal;
  now: Platform["now"];
  wall: Platform["wall"];
  refusals: RefusalLog;
}

/** Addresses whose agents are remembered. */
const ADDRESSES_MAX = 8192;
/** Several agents may answer at one address, each of them in turn. */
const TRIES = 4;
const EMPTY = new Uint8Array(0);

const NOTICES: ReadonlyMap<number, string> = new Map([
  [NOT_OURS, "no key installed there opens what this agent sends: give both agents the same `encrypt` key"],
  [UNREADABLE, "the agent there encrypts in another form: its version is another"],
  [NO_KEY, "the agent there has no `encrypt` key, and this one has: give it the same key"],
]);

/** Who answered last at an address, and with which key: of those that both have the first in this agent's order. */
interface Target {
  readonly life: Uint8Array;
  readonly key: RingKey;
  /** Of the ring that it was learnt with: with other keys it is asked again. */
  readonly version: number;
}

/** The way out of an agent with a key. */
export class SealedPeers implements Peers {
  readonly #peers: Peers;
  readonly #options: SealedOptions;
  readonly #targets = new TwoGenerationCache<string, Target>(ADDRESSES_MAX);

  constructor(peers: Peers, options: SealedOptions) {
    this.#peers = peers;
    this.#options = options;
  }

  /** @throws as `Peers.call`; `refused` when the peer does not take what this agent seals. */
  async call(
    address: string,
    path: string,
    body: Uint8Array,
    timeoutMs: number,
    sending?: () => void,
  ): Promise<Uint8Array> {
    const { seal, now } = this.#options;
    const endMs = now() + timeoutMs;
    /** The keys that the agent there does not have. */
    let lacking = 0;
    for (let tries = 0; tries < TRIES; tries += 1) {
      const leftMs = endMs - now();
      if (leftMs <= 0) break;
      const { ring, version } = seal;
      const known = this.#targets.get(address);
      const target = known?.version === version ? known : null;
      const key = target?.key ?? (ring[lacking % ring.length] as RingKey);
      const request = await seal.request(path, target?.life ?? NOBODY, target === null ? EMPTY : body, key);
      const answer = await this.#exchange(address, path, request, target, leftMs, sending);
      if (typeof answer === "number") {
        // While keys are changed, an agent may not have the newest yet: it is spoken to with an older one of this agent's.
        lacking += 1;
        tries -= 1;
        if (target === null && answer === NOT_OURS && lacking < ring.length) continue;
        throw this.#noticed(address, NOTICES.get(answer) ?? "it gave no reason");
      }
      if (answer.kind === OTHER_TARGET) this.#targets.set(address, { life: answer.from, key, version });
      else if (answer.kind === ANSWER && target !== null) return answer.body;
      else throw this.#refused(address, answer);
    }
    throw new OperationalError("unreachable", `${address}: other agents answered there in turn, or none in time`);
  }

  async #exchange(
    address: string,
    path: string,
    request: SealedRequest,
    target: Target | null,
    timeoutMs: number,
    sending: (() => void) | undefined,
  ): Promise<OpenedAnswer | number> {
    let reply: Uint8Array;
    try {
      reply = await this.#peers.call(address, path, request.bytes, timeoutMs, sending);
    } catch (error) {
      // What was asked of nobody has been done by nobody.
      if (target !== null || !(error instanceof OperationalError)) throw error;
      throw new OperationalError("unreachable", error.message, { cause: error, isRefused: error.isRefused });
    }
    const answer = await this.#options.seal.openAnswer(path, request, reply);
    if (answer !== null) return answer;
    // What is said without a key may be anybody's: of the call it proves nothing, and it may not lead to a second try.
    if (target !== null) this.#targets.delete(address);
    const notice = decodeNotice(reply) ?? 0;
    if (NOTICES.has(notice)) return notice;
    throw this.#noticed(
      address,
      isSealed(reply)
        ? "what came is no answer to what was asked, or is sealed with another key"
        : "it answered in the clear: this agent has an `encrypt` key, the program there none",
    );
  }

  #noticed(address: string, why: string): OperationalError {
    this.#options.refusals.note(address, why);
    return new OperationalError("refused", `${address}: ${why}`);
  }

  #refused(address: string, { kind, body, name }: OpenedAnswer): OperationalError {
    let why = "it answered what was not asked";
    if (kind === REFUSAL) {
      try {
        decodeReply(body);
      } catch (error) {
        if (error instanceof OperationalError) {
          this.#options.refusals.note(address, error.message);
          return new OperationalError(error.code, `${address} (${name}): ${error.message}`);
        }
      }
    } else this.#options.refusals.note(address, why);
    return new OperationalError("refused", `${address} (${name}): ${why}`);
  }
}

/** The way in of an agent with a key. */
export class SealedDoor {
  readonly #handle: DoorHandle;
  readonly #options: SealedOptions;
  readonly #takesClear: boolean;

  /** @param takesClear whether calls in the clear are answered too (`encrypt_verify_incoming` is false). */
  constructor(handle: DoorHandle, options: SealedOptions, takesClear: boolean) {
    this.#handle = handle;
    this.#options = options;
    this.#takesClear = takesClear;
  }

  /** Answers a call. Never rejects. */
  handle(path: string, bytes: Uint8Array, from: string): Promise<Uint8Array> {
    if (isSealed(bytes)) return this.#open(path, bytes, from);
    if (this.#takesClear) return this.#handle(path, bytes, from, false);
    this.#options.refusals.note(from, "a call in the clear: the agent there has no `encrypt` key");
    return Promise.resolve(encodeError(inTheClear()));
  }

  async #open(path: string, bytes: Uint8Array, from: string): Promise<Uint8Array> {
    const { seal, refusals } = this.#options;
    const request = await seal.openRequest(path, bytes);
    if (request === "not-ours") {
      refusals.note(from, "No installed keys could decrypt the message: the agent there has another `encrypt` key");
      return encodeNotice(NOT_OURS);
    }
    if (request === "unreadable") {
      refusals.note(from, "an encrypted call of another form: the agent there has another version");
      return encodeNotice(UNREADABLE);
    }
    if (request.outcome === "opened") {
      const answer = await this.#handle(path, request.body, from, true);
      return seal.answer(ANSWER, path, request, answer);
    }
    if (request.outcome === "other-target") {
      // That nobody is asked is how every acquaintance begins; for another life is what comes after a restart.
      if (!equal(request.message.to, NOBODY)) refusals.count += 1;
      return seal.answer(OTHER_TARGET, path, request, EMPTY);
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
          `it was sealed at ${new Date(message.timeMs).toISOString()} and came at ${new Date(this.#options.wall()).toISOString()}`,
      );
    // The first of the two may have been carried out.
    return new OperationalError("outcome-unknown", "the call came before, or long after later ones: a replay");
  }
}

/** What an agent without a key answers to an encrypted call; null when it is none. */
export function noKeyHere(bytes: Uint8Array): Promise<Uint8Array> | null {
  return isSealed(bytes) ? Promise.resolve(encodeNotice(NO_KEY)) : null;
}

function inTheClear(): OperationalError {
  return new OperationalError(
    "refused",
    "this agent takes encrypted calls only: give the agent that calls the same `encrypt` key " +
      "(while keys are being given out, encrypt_verify_incoming = false here lets calls in the clear pass)",
  );
}
