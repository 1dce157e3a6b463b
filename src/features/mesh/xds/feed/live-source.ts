// A source with its last result. It is built again when one of the readings that it used changes.
import type { Timer } from "../../../../host/timers.ts";
import type { OperationalError } from "../../../../types/error.ts";
import type { Item } from "../offer.ts";
import type { Built, Problem, Reading, Source } from "../resources/source.ts";
import { type Feed, LimitReached, type TokenFeed } from "./feed.ts";
import type { LiveReading, Question, Reader } from "./live-reading.ts";
import { meshFor, type ReadingUser } from "./mesh-reads.ts";
import type { Job } from "../../../../host/work-queue.ts";

/** How long a source may wait for readings that disagree, before they are read again from the start. */
const STALL_MS = 5000;
/** How many new problems of one build are logged, and how much of its key. */
const [LOGGED_MAX, KEY_CHARS_MAX] = [10, 200];
const NONE: readonly never[] = [];

/** A stream that uses a source. */
export interface Watcher {
  changed(): void;
  end(status: "permissionDenied" | "resourceExhausted", message: string): void;
}

/** One source, for all streams of one token. */
export class LiveSource implements Job, Reader, ReadingUser {
  readonly key: string;
  /** How its last build ended. Unless it was "denied", an earlier result stays. */
  state: "loading" | "built" | "denied" | "broken" = "loading";
  /** Why it is denied or broken. */
  fault = "";
  /** The last result without its resources, or null. */
  result: Omit<Built, "resources"> | null = null;
  items: readonly Item[] = NONE;
  /** The services whose chains it reads. */
  chains: readonly string[] = NONE;
  /** The services whose instances it reads. */
  shown: readonly string[] = NONE;
  readonly #watchers = new Set<Watcher>();
  readonly #source: Source;
  readonly #feed: Feed;
  readonly #token: TokenFeed;
  #readings: readonly LiveReading<unknown>[] = NONE;
  #stall: Timer | null = null;
  /** What the current build has used. */
  #using: { readings: Set<LiveReading<unknown>>; chains: Set<string>; shown: Set<string> } | null = null;

  /** Finds or starts a source, and adds a watcher to it. @throws LimitReached */
  static watch(feed: Feed, token: TokenFeed, source: Source, watcher: Watcher): LiveSource {
    let live = token.sources.get(source.key) as LiveSource | undefined;
    if (live === undefined) {
      feed.admit("sources", token.sources.size);
      token.sources.set(source.key, (live = new LiveSource(feed, token, source)));
    }
    live.#watchers.add(watcher);
    return live;
  }

  constructor(feed: Feed, token: TokenFeed, source: Source) {
    this.#feed = feed;
    this.#token = token;
    this.#source = source;
    this.key = source.key;
    this.changed();
  }

  /** True if its items reflect its readings. */
  get isCurrent(): boolean {
    return this.state === "built" && !this.#feed.queue.has(this);
  }

  /** True if it decides who may connect, and cannot be built. */
  get isFailedGuard(): boolean {
    const isGuard = this.#source.isGuard === true || this.items.some(({ kind }) => kind === "extension");
    return isGuard && (this.state === "broken" || this.state === "denied");
  }

  get chainReadings(): LiveReading<unknown>[] {
    return this.#readings.filter(({ question }) => question.chain !== undefined);
  }

  get problems(): Problem[] {
    const warnings = [this.fault, ...this.#readings.map(({ warning }) => warning)].filter((text) => text !== "");
    return [...(this.result?.problems ?? []), ...warnings.map((message): Problem => ({ effect: "warning", message }))];
  }

  changed(): void {
    this.#feed.queue.add(this);
  }

  lostRight({ message }: OperationalError): void {
    for (const watcher of Array.from(this.#watchers)) watcher.end("permissionDenied", message);
  }

  use<T>(key: string, question: () => Question<T>, isPublic: boolean = false): Reading<T> {
    const reading = this.#feed.reading(isPublic ? null : this.#token, key, question);
    reading.readers.add(this);
    this.#using!.readings.add(reading);
    return reading.current;
  }

  follows(service: string): void {
    this.#using!.chains.add(service);
  }

  shows(service: string): void {
    this.#using!.shown.add(service);
  }

  run(): void {
    const { state, fault, items, result } = this;
    const using = (this.#using = {
      readings: new Set<LiveReading<unknown>>(),
      chains: new Set<string>(),
      shown: new Set<string>(),
    });
    this.#feed.agent.timers.cancel(this.#stall);
    let limit: LimitReached | null = null;
    try {
      const built = this.#source.build(meshFor(this.#feed.agent, this.#token.asker, this));
      if (built === null) this.#wait(using.readings);
      else this.#take(built);
    } catch (error) {
      if (error instanceof LimitReached) limit = error;
      this.state = "broken";
      this.fault = `Cannot build ${this.key}: ${(error as Error).message}`;
      if (this.fault !== fault) this.#feed.log.error("failed to build xDS resources", { source: this.key, error });
    }
    this.#using = null;
    // A build that stopped early will need the other readings again, and without servers their values would be lost.
    if (this.state !== "built") for (const reading of this.#readings) using.readings.add(reading);
    if (this.state === "built" || using.chains.size > this.chains.length) this.chains = [...using.chains];
    this.shown = [...(this.state === "built" ? using.shown : new Set([...this.shown, ...using.shown]))];
    this.#keep(using.readings);
    if (limit !== null) for (const each of Array.from(this.#watchers)) each.end("resourceExhausted", limit.message);
    const [parts, before] = [this.result?.parts ?? NONE, result?.parts ?? NONE];
    const isSame =
      state === this.state &&
      items.length === this.items.length &&
      items.every((item, at) => item === this.items[at]) &&
      before.length === parts.length &&
      before.every(({ key }, at) => key === parts[at]!.key);
    if (!isSame) for (const watcher of this.#watchers) watcher.changed();
  }

  leave(watcher: Watcher): void {
    if (!this.#watchers.delete(watcher) || this.#watchers.size > 0) return;
    this.#token.sources.delete(this.key);
    this.#feed.size--;
    this.#feed.queue.remove(this);
    this.#feed.agent.timers.cancel(this.#stall);
    this.#keep(new Set());
  }

  #take({ resources, ...result }: Built): void {
    const known = new Map(this.items.map((item) => [`${item.kind} ${item.name}`, item]));
    this.items = resources.map((each) => this.#feed.encode(each, known.get(`${each.kind} ${each.name}`)));
    const logged = new Set(this.result?.problems.map(({ message }) => message));
    for (const { message } of result.problems.filter((each) => !logged.has(each.message)).slice(0, LOGGED_MAX))
      this.#feed.log.warn("an xDS client has a problem", {
        source: this.key.slice(0, KEY_CHARS_MAX),
        problem: message,
      });
    this.state = "built";
    this.fault = "";
    this.result = result;
  }

  #wait(readings: ReadonlySet<LiveReading<unknown>>): void {
    if ([...readings].every(({ current }) => current.state === "loaded")) this.#watchForStall([...readings]);
    // While it waits for one reading, another that has failed may be one that it can do without.
    const settled = [...readings].some(({ current }) => current.state === "loading") ? [] : [...readings];
    const errors = settled.flatMap(({ current }) => (current.state === "failed" ? [current.error] : []));
    const refusal = errors.find(({ code }) => code === "permission-denied");
    if (refusal === undefined) {
      this.state = errors.length > 0 ? "broken" : "loading";
      // The failed reading says why.
      this.fault = "";
      return;
    }
    this.state = "denied";
    this.fault = refusal.message;
    this.result = null;
    this.items = NONE;
  }

  /** A blocking read can miss a change that lowers its index, such as a restore between two requests. */
  #watchForStall(readings: readonly LiveReading<unknown>[]): void {
    this.#stall = this.#feed.agent.timers.after(STALL_MS, () => {
      if (readings.some(({ warning }) => warning !== "")) return this.#watchForStall(readings);
      for (const reading of readings) reading.isRetired = true;
      this.#keep(new Set(this.#readings.filter(({ isRetired }) => !isRetired)));
      this.changed();
    });
  }

  #keep(readings: ReadonlySet<LiveReading<unknown>>): void {
    for (const reading of this.#readings) if (!readings.has(reading)) reading.leave(this);
    this.#readings = [...readings];
  }
}
