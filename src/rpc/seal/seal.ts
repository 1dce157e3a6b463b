// Seals and opens calls between agents with the `encrypt` keys. It adds the following to AES-GCM:
// - Each run of an agent has its own key, derived by HMAC-SHA256 from the shared key and a random 16-byte boot ID
//   (`bootId`). A nonce is the time plus a counter, so it never repeats under one key. With random nonces, Raft traffic
//   would reach the limit of 2^32 messages per key (NIST SP 800-38D §8.3) within days.
// - A call is addressed to one run. It cannot be replayed to another agent, or to the same agent after a restart.
// - That run accepts the call only once (replay-window.ts), and only close to the time it was sealed.
// - A reply is bound to its call. It carries the responder's boot ID, which the caller uses to address later calls.
// Invariant: until a peer proves that it has a key, we keep no state for it and send it nothing but a notice.
import { hmac } from "@noble/hashes/hmac.js";
import { sha256 } from "@noble/hashes/sha2.js";
import type { CipherKey, Platform } from "../../platform.ts";
import { assert } from "../../util/assert.ts";
import { concat, equal, utf8 } from "../../util/bytes.ts";
import { TwoGenerationCache } from "../../util/two-generation-cache.ts";
import { LOWEST_BYTES_PER_MS } from "../link/link.ts";
import { SMALL_BYTES_MAX } from "../link/paced-queue.ts";
import { ReplayList, ReplayWindow } from "./replay-window.ts";
import {
  decodeSealed,
  encodeHead,
  KEY_ID_BYTES,
  BOOT_ID_BYTES,
  OTHER_TARGET,
  ANSWER,
  receivedAad,
  REFUSAL,
  REQUEST,
  type SealedMessage,
} from "./sealed-form.ts";

/** Options of `Seal`. */
export interface SealOptions {
  /** 16, 24 or 32 bytes each. Any key can decrypt; the first one encrypts. */
  keys: readonly Uint8Array[];
  /** This agent's name, sent with every message. */
  name: string;
  platform: Pick<Platform, "wall" | "random"> & Required<Pick<Platform, "cipher">>;
  /** The capacity of the cache of runs, if not the usual one. */
  bootsMax?: number | undefined;
}

/** A sealed call. */
export interface SealedRequest {
  readonly bytes: Uint8Array;
  readonly nonce: Uint8Array;
  readonly key: RingKey;
}

/** A call that was decrypted with one of this agent's keys. */
export interface OpenedRequest {
  readonly outcome: "opened" | "other-target" | "clock" | "replay";
  readonly message: SealedMessage;
  readonly key: RingKey;
  readonly body: Uint8Array;
}

/** A decrypted reply and its sender. */
export interface OpenedAnswer {
  readonly kind: number;
  readonly from: Uint8Array;
  readonly name: string;
  readonly body: Uint8Array;
}

/** One of the shared keys. */
export interface RingKey {
  readonly bytes: Uint8Array;
  readonly id: Uint8Array;
  /** The key derived for this run. */
  readonly own: CipherKey;
}

/** The placeholder recipient, used while the caller does not know the boot ID at an address. */
export const NOBODY: Uint8Array = new Uint8Array(BOOT_ID_BYTES);

/** The maximum clock skew between two agents. */
export const CLOCK_SKEW_MS = 60_000;
/** A large call may take longer to arrive, but not longer than this. */
const TRANSFER_MS_MAX = 3_600_000;
/**
 * The capacity of the cache of runs, of which the most recently seen half is retained. A run has an entry for each key
 * that it uses, so 5,000 agents need 10,000 during a rotation, and 15,000 if they all restart as well.
 */
const BOOTS_MAX = 32_768;
const KEY_LABEL = "proconsul key ";
/** Keys are derived from this text, so it can never change. */
const BOOT_LABEL = utf8("proconsul life ");

interface Boot {
  readonly key: CipherKey;
  window: ReplayWindow | null;
  large: ReplayList | null;
}

/** A decrypted body, and the run that sealed it. */
interface Opened {
  readonly body: Uint8Array;
  readonly cacheKey: string;
  readonly bootKey: CipherKey;
}

/** Seals and opens messages for one run of an agent. */
export class Seal {
  /** The random id of this run. */
  readonly bootId: Uint8Array;
  #ring: readonly RingKey[] = [];
  #version = 0;
  readonly #name: string;
  readonly #platform: SealOptions["platform"];
  readonly #boots: TwoGenerationCache<string, Boot>;
  #counter = 0;

  constructor({ keys, name, platform, bootsMax = BOOTS_MAX }: SealOptions) {
    this.#boots = new TwoGenerationCache(bootsMax);
    this.bootId = platform.random(BOOT_ID_BYTES);
    this.#name = name;
    this.#platform = platform;
    this.setKeys(keys);
  }

  /** Replaces the keys. Calls in flight that use a removed key can still complete. */
  setKeys(keys: readonly Uint8Array[]): void {
    assert(keys.length > 0, "a seal needs a key");
    this.#version += 1;
    this.#ring = keys.map(
      (bytes) =>
        this.#ring.find((known) => equal(known.bytes, bytes)) ?? {
          bytes,
          id: sha256(concat([utf8(KEY_LABEL), bytes])).subarray(0, KEY_ID_BYTES),
          own: this.#platform.cipher.key(bootKey(bytes, this.bootId)),
        },
    );
  }

  /** Increases with every `setKeys`. */
  get version(): number {
    return this.#version;
  }

  /** The installed keys, primary key first. */
  get ring(): readonly RingKey[] {
    return this.#ring;
  }

  /** Seals a call to the run `to`, by default with the primary key. */
  async request(
    path: string,
    to: Uint8Array,
    body: Uint8Array,
    key: RingKey = this.#ring[0] as RingKey,
  ): Promise<SealedRequest> {
    const { bytes, nonce } = await this.#seal(REQUEST, key, to, path, null, body);
    return { bytes, nonce, key };
  }

  /** True if the head of a sealed message names an installed key. That does not yet prove that it is authentic. */
  hasKeyOf(start: Uint8Array): boolean {
    const message = decodeSealed(start);
    return message !== null && this.#ring.some(({ id }) => equal(id, message.keyId));
  }

  /** Opens a call. Returns `not-ours` if no key decrypts it, and `unreadable` if its format is unknown. */
  async openRequest(path: string, bytes: Uint8Array): Promise<OpenedRequest | "not-ours" | "unreadable"> {
    const message = decodeSealed(bytes);
    if (message === null || message.kind !== REQUEST) return "unreadable";
    const key = this.#ring.find(({ id }) => equal(id, message.keyId));
    if (key === undefined) return "not-ours";
    const opened = await this.#open(key, message, path, null);
    if (opened === null) return "not-ours";
    return { outcome: this.#judge(message, opened), message, key, body: opened.body };
  }

  /** Seals the reply to a call. */
  async answer(
    kind: typeof ANSWER | typeof REFUSAL | typeof OTHER_TARGET,
    path: string,
    { message, key }: OpenedRequest,
    body: Uint8Array,
  ): Promise<Uint8Array> {
    return (await this.#seal(kind, key, message.from, path, message.nonce, body)).bytes;
  }

  /** Opens a reply. Returns null unless it belongs to this call and was sealed with the same shared key. */
  async openAnswer(path: string, { key, nonce }: SealedRequest, bytes: Uint8Array): Promise<OpenedAnswer | null> {
    const message = decodeSealed(bytes);
    if (message === null || message.kind === REQUEST) return null;
    if (!equal(message.keyId, key.id) || !equal(message.to, this.bootId)) return null;
    const opened = await this.#open(key, message, path, nonce);
    if (opened === null) return null;
    this.#bootOf(opened);
    return { kind: message.kind, from: message.from.slice(), name: message.name, body: opened.body };
  }

  /** The raw keys, primary key first. */
  get keys(): readonly Uint8Array[] {
    return this.#ring.map(({ bytes }) => bytes);
  }

  /** The number of cached runs. */
  get boots(): number {
    return this.#boots.size;
  }

  async #seal(
    kind: number,
    key: RingKey,
    to: Uint8Array,
    path: string,
    request: Uint8Array | null,
    body: Uint8Array,
  ): Promise<{ bytes: Uint8Array; nonce: Uint8Array }> {
    const timeMs = Math.floor(this.#platform.wall());
    const head = { kind, keyId: key.id, from: this.bootId, to, timeMs, counter: this.#counter++, name: this.#name };
    const { aad, headBytes, nonce } = encodeHead(head, path, request);
    const bytes = await key.own.seal(nonce, aad, body, headBytes);
    bytes.set(aad.subarray(0, headBytes));
    return { bytes, nonce };
  }

  async #open(key: RingKey, message: SealedMessage, path: string, request: Uint8Array | null): Promise<Opened | null> {
    const cacheKey = key.id.toHex() + message.from.toHex();
    const cipherKey = this.#boots.get(cacheKey)?.key ?? this.#platform.cipher.key(bootKey(key.bytes, message.from));
    const body = await cipherKey.open(message.nonce, receivedAad(message, path, request), message.sealed);
    return body === null ? null : { body, cacheKey, bootKey: cipherKey };
  }

  /**
   * Gets or creates the state of a run. Call it only for fresh messages, or replays from many old runs could evict the
   * windows of live ones. A concurrent call may have added the run already, and both must share one window.
   */
  #bootOf({ cacheKey, bootKey: key }: Opened): Boot {
    let boot = this.#boots.get(cacheKey);
    if (boot === undefined) this.#boots.set(cacheKey, (boot = { key, window: null, large: null }));
    return boot;
  }

  /** Checks that an authentic call is addressed to this run, is recent and is not a replay. */
  #judge(message: SealedMessage, opened: Opened): OpenedRequest["outcome"] {
    if (!equal(message.to, this.bootId)) return "other-target";
    const lateMs = this.#platform.wall() - message.timeMs;
    const isLarge = message.sealed.length > SMALL_BYTES_MAX;
    const transferMs = isLarge ? Math.min(TRANSFER_MS_MAX, message.sealed.length / LOWEST_BYTES_PER_MS) : 0;
    if (lateMs < -CLOCK_SKEW_MS || lateMs > CLOCK_SKEW_MS + transferMs) return "clock";
    const boot = this.#bootOf(opened);
    const isNew = (boot.window ??= new ReplayWindow()).take(message.counter);
    // The size is authenticated, so a replay meets the same records as its original.
    const isNewLarge = isLarge && (boot.large ??= new ReplayList()).take(message.counter);
    return isNew || isNewLarge ? "opened" : "replay";
  }
}

function bootKey(key: Uint8Array, bootId: Uint8Array): Uint8Array {
  return hmac(sha256, key, concat([BOOT_LABEL, bootId]));
}
