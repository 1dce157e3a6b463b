// One build of a source. It spans several turns, and changes nothing that a stream can see: it returns its outcome.
import type { Work } from "../../../../util/interruptible-work.ts";
import type { Item } from "../offer.ts";
import type { Built, Reading, XdsResource, XdsSource } from "../resources/source.ts";
import { mapped } from "../resources/steps.ts";
import { BYTES } from "./budget.ts";
import type { XdsFeed } from "./feed.ts";
import type { LiveReading, ReadRecipe, ReadingSubscriber } from "./live-reading.ts";
import { meshFor, type ReadingUser } from "./mesh-reads.ts";
import type { TokenFeed } from "./token-feed.ts";

/** The most that the resources of one source may take. A response copies them in one step. */
const ITEMS_MIB_MAX = 96;

/** What a source gave, without its resources. */
export type BuildResult = Omit<Built, "resources">;

/** How a build ended. */
export type BuildOutcome =
  /** The items count against the budget until their new owner releases them. */
  | { readonly kind: "built"; readonly result: BuildResult; readonly items: readonly Item[]; readonly bytes: number }
  /** A reading has no value yet. */
  | { readonly kind: "loading" }
  /** All readings have values, but they disagree. */
  | { readonly kind: "inconsistent" }
  | { readonly kind: "denied"; readonly message: string }
  /** The reading that failed says why. */
  | { readonly kind: "read-failed" }
  | { readonly kind: "threw"; readonly error: Error };

/** Runs a source's builder once, and records what that reads. */
export class SourceBuild implements ReadingUser {
  /** A reading keeps its first value here, even if it changes between two steps. */
  readonly readings: Map<LiveReading<unknown>, Reading<unknown>> = new Map();
  /** The services whose chains it has read. */
  readonly chains: Set<string> = new Set();
  /** The services whose instances it has read. */
  readonly shown: Set<string> = new Set();
  readonly #feed: XdsFeed;
  readonly #token: TokenFeed;
  readonly #reader: ReadingSubscriber;
  /** What it has encoded so far, and holds in the budget. */
  readonly #items: Item[] = [];

  /** @param reader hears of changes to every reading that the build uses, and must leave them itself. */
  constructor(feed: XdsFeed, token: TokenFeed, reader: ReadingSubscriber) {
    this.#feed = feed;
    this.#token = token;
    this.#reader = reader;
  }

  /** True if a reading has changed since the build used it. */
  get isOutdated(): boolean {
    return [...this.readings].some(([{ current }, used]) => current !== used);
  }

  /** Never throws. `memory` and `earlier` come from the last successful build, whose unchanged items are reused. */
  *run(source: XdsSource, memory: unknown, earlier: readonly Item[]): Work<BuildOutcome> {
    try {
      const built = yield* source.build(meshFor(this.#feed, this.#token, this), memory);
      if (built === null) return this.#whyNotBuilt();
      const { resources, ...result } = built;
      const bytes = yield* this.#encode(resources, earlier);
      return { kind: "built", result, items: this.#items.splice(0), bytes };
    } catch (error) {
      this.abandon();
      return { kind: "threw", error: error as Error };
    }
  }

  /** Gives back the memory of an unfinished build. */
  abandon(): void {
    for (const item of this.#items.splice(0)) this.#feed.budget.release(this.#token, item);
  }

  use<T>(key: string, question: () => ReadRecipe<T>, isPublic: boolean = false): Reading<T> {
    const reading = this.#feed.reading(isPublic ? null : this.#token, key, question);
    reading.readers.add(this.#reader);
    return this.readings.getOrInsert(reading, reading.current) as Reading<T>;
  }

  follows(service: string): void {
    this.chains.add(service);
  }

  shows(service: string): void {
    this.shown.add(service);
  }

  /** Returns the size of all items. */
  *#encode(resources: readonly XdsResource[], earlier: readonly Item[]): Work<number> {
    const known = new Map(yield* mapped(earlier, (item) => [`${item.kind} ${item.name}`, item] as const));
    let bytes = 0;
    for (const resource of resources) {
      const item = yield* this.#feed.encode(resource, known.get(`${resource.kind} ${resource.name}`));
      bytes += BYTES.item(item);
      if (bytes > ITEMS_MIB_MAX * 2 ** 20)
        throw new Error(`its resources take more than ${ITEMS_MIB_MAX} MiB: make its entries smaller`);
      this.#feed.budget.hold(this.#token, item);
      this.#items.push(item);
    }
    return bytes;
  }

  #whyNotBuilt(): BuildOutcome {
    const values = [...this.readings.values()];
    // While it waits for one reading, another that has failed may be one that it can do without.
    if (values.some(({ state }) => state === "loading")) return { kind: "loading" };
    const errors = values.flatMap((value) => (value.state === "failed" ? [value.error] : []));
    if (errors.length === 0) return { kind: "inconsistent" };
    const refusal = errors.find(({ code }) => code === "permission-denied");
    return refusal === undefined ? { kind: "read-failed" } : { kind: "denied", message: refusal.message };
  }
}
