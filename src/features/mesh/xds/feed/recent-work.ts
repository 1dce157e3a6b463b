// Shares built and encoded resources between tokens for two seconds. Each token has its own builders, so one change
// wakes many of them, and they would all compute the same.
import { sha256 } from "@noble/hashes/sha2.js";
import type { Timers } from "../../../../host/timers.ts";
import { SharedWork, type Work } from "../../../../util/interruptible-work.ts";
import { type Item, usesInSteps } from "../offer.ts";
import type { XdsResource } from "../resources/source.ts";
import { jsonInSteps } from "../wire/pieces.ts";

const SHARED_MS = 2000;
/** How many bytes are hashed in one step. */
const STEP_BYTES = 65_536;
/** Hashing this many bytes takes about as long as handling a row. */
const ROW_BYTES = 1024;

/** Encodes a resource. */
export type ResourceEncoder = (resource: XdsResource) => Work<Uint8Array>;

/** The results of the last two seconds. */
export class RecentWork {
  readonly #timers: Timers;
  readonly #encode: ResourceEncoder;
  readonly #known = new Map<unknown, unknown>();
  readonly #ids = new WeakMap<object, number>();
  #lastId = 0;

  constructor(timers: Timers, encode: ResourceEncoder) {
    this.#timers = timers;
    this.#encode = encode;
  }

  /** The first value that was made for this key. */
  first<T>(key: unknown, make: () => T): T {
    if (this.#known.size === 0) this.#timers.after(SHARED_MS, () => this.#known.clear());
    if (!this.#known.has(key)) this.#known.set(key, make());
    return this.#known.get(key) as T;
  }

  /** Does `work` once for all callers with the same key and the same input objects. */
  share<T>(key: string, inputs: readonly object[], work: () => Work<T>): Work<T> {
    const ids = inputs.map((input) => this.#ids.get(input) ?? (this.#ids.set(input, ++this.#lastId), this.#lastId));
    return this.first(`${ids.join()} ${key}`, () => new SharedWork(work())).join();
  }

  /** Returns `last` if the resource has not changed. @throws Error if it is not valid. */
  *item(resource: XdsResource, last: Item | undefined): Work<Item> {
    const { kind, name, body, isStandIn = false, isIncomplete = false } = resource;
    const json = yield* this.first(body, () => new SharedWork(jsonInSteps(body))).join();
    yield 1 + Math.floor(json.length / STEP_BYTES);
    const isSame = (item: Item | undefined): item is Item =>
      item?.json === json && item.kind === kind && item.name === name;
    const item = isSame(last) ? last : yield* this.first(json, () => new SharedWork(this.#made(resource, json))).join();
    if (!isSame(item)) return yield* this.#made(resource, json);
    return item.isStandIn === isStandIn && item.isIncomplete === isIncomplete
      ? item
      : { ...item, isStandIn, isIncomplete };
  }

  *#made(resource: XdsResource, json: string): Work<Item> {
    const { kind, name, isStandIn = false, isIncomplete = false } = resource;
    const bytes = yield* this.#encode(resource);
    const digest = sha256.create();
    for (let at = 0; at < bytes.length; at += STEP_BYTES) {
      digest.update(bytes.subarray(at, at + STEP_BYTES));
      yield Math.ceil(Math.min(bytes.length - at, STEP_BYTES) / ROW_BYTES);
    }
    const hash = Number.parseInt(digest.digest().subarray(0, 7).toHex().slice(1), 16);
    return { kind, name, hash, bytes, json, isStandIn, isIncomplete, uses: yield* usesInSteps(resource) };
  }
}
