// A source with its last result. It is built again when one of the readings that it used changes.
import type { Timer } from "../../../../host/timers.ts";
import type { OperationalError } from "../../../../types/error.ts";
import type { Work } from "../../../../util/interruptible-work.ts";
import type { Item } from "../offer.ts";
import type { Built, Problem, Reading, Source } from "../resources/source.ts";
import { mapped } from "../resources/steps.ts";
import { BYTES, LimitReached } from "./budget.ts";
import type { Feed } from "./feed.ts";
import type { LiveReading, Question, Reader } from "./live-reading.ts";
import { meshFor, type ReadingUser } from "./mesh-reads.ts";
import { SlicedJob, startNow } from "./sliced-job.ts";
import type { TokenFeed } from "./token-feed.ts";
import type { Routing } from "./working-routes.ts";

/** How long a source may wait for readings that disagree, before they are read again from the start. */
const STALL_MS = 5000;
/** How many new problems of one build are logged, and how much of its key. */
const LOGGED_MAX = 10;
const KEY_CHARS_MAX = 200;
/** The most that the resources of one source may take. A response copies them in one step. */
const ITEMS_MIB_MAX = 96;
/** The least cost of a build, which may start a few readings. */
const BUILD_ROWS = 16;
const NONE: readonly never[] = [];

/** What a build has used so far. A reading keeps its first value, even if it changes between two steps. */
interface Using {
  readonly readings: Map<LiveReading<unknown>, Reading<unknown>>;
  readonly chains: Set<string>;
  readonly shown: Set<string>;
  /** They are counted in the budget. */
  items: Item[];
}

/** A stream that uses a source. */
export interface Watcher {
  changed(): void;
  end(status: "permissionDenied" | "resourceExhausted", message: string): void;
}

/** One source, for all streams of one token. */
export class LiveSource implements Reader, ReadingUser {
  readonly key: string;
  /** How its last build ended. Unless it was "denied", an earlier result stays. */
  state: "loading" | "built" | "denied" | "broken" = "loading";
  /** Why it is denied or broken. */
  fault = "";
  /** The last result without its resources, or null. */
  result: Omit<Built, "resources"> | null = null;
  items: readonly Item[] = NONE;
  /** How many results it has had. */
  builds = 0;
  /** What its streams were last offered, if it gives listeners or routes. A client that restarts finds it here. */
  routing: Routing | null = null;
  /** The services whose chains it reads. */
  chains: readonly string[] = NONE;
  /** The services whose instances it reads. */
  shown: readonly string[] = NONE;
  /** True if it gives endpoints, and a reading has failed since they were last known to be current. */
  isBehind = false;
  /** About what it takes, with its items and readings. */
  bytes = 0;
  readonly #job: SlicedJob;
  readonly #watchers = new Set<Watcher>();
  readonly #source: Source;
  readonly #feed: Feed;
  readonly #token: TokenFeed;
  #readings: readonly LiveReading<unknown>[] = NONE;
  #stall: Timer | null = null;
  #using: Using | null = null;

  /** Finds or starts a source, and adds a watcher to it. @throws LimitReached */
  static watch(feed: Feed, token: TokenFeed, source: Source, watcher: Watcher): LiveSource {
    let live = token.sources.get(source.key) as LiveSource | undefined;
    if (live === undefined) {
      feed.admit("sources", token.sources.size, token, BYTES.source(source.key));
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
    this.#job = new SlicedJob(feed.queue, () => this.#run());
    this.changed();
  }

  /** True if its items reflect its readings. */
  get isCurrent(): boolean {
    return this.state === "built" && !this.#job.isPending;
  }

  /** True if the servers of this datacenter do not answer it. */
  get isCutOff(): boolean {
    return this.#readings.some(({ isLagging, question }) => isLagging && question.isRemote !== true);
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
    this.#job.request();
  }

  lagChanged(): void {
    if (this.isBehind) this.changed();
    else this.isBehind = this.#isLagging;
  }

  get #isLagging(): boolean {
    return this.items.some(({ kind }) => kind === "endpoints") && this.isCutOff;
  }

  lostRight({ message }: OperationalError): void {
    for (const watcher of Array.from(this.#watchers)) watcher.end("permissionDenied", message);
  }

  use<T>(key: string, question: () => Question<T>, isPublic: boolean = false): Reading<T> {
    const reading = this.#feed.reading(isPublic ? null : this.#token, key, question);
    reading.readers.add(this);
    const { readings } = this.#using!;
    if (!readings.has(reading)) readings.set(reading, reading.current);
    return readings.get(reading) as Reading<T>;
  }

  follows(service: string): void {
    this.#using!.chains.add(service);
  }

  shows(service: string): void {
    this.#using!.shown.add(service);
  }

  *#run(): Work<void> {
    yield BUILD_ROWS;
    const { state, fault, items, result, isBehind } = this;
    const feed = this.#feed;
    const using: Using = (this.#using = { readings: new Map(), chains: new Set(), shown: new Set(), items: [] });
    feed.agent.timers.cancel(this.#stall);
    let limit: LimitReached | null = null;
    try {
      const mesh = meshFor(feed, this.#token, this);
      const built = yield* this.#source.build(mesh, result?.memory);
      if (built === null) this.#wait(using);
      else yield* this.#take(built, using);
    } catch (error) {
      if (error instanceof LimitReached) limit = error;
      this.state = "broken";
      this.fault = `Cannot build ${this.#shortKey}: ${(error as Error).message}`;
      if (this.fault !== fault && limit === null)
        feed.log.error("failed to build xDS resources", { source: this.#shortKey, error });
    }
    this.#using = null;
    const readings = new Set(using.readings.keys());
    // A build that stopped early will need the other readings again, and without servers their values would be lost.
    if (this.state !== "built") for (const reading of this.#readings) readings.add(reading);
    if (this.state === "built" || using.chains.size > this.chains.length) this.chains = [...using.chains];
    this.shown = [...(this.state === "built" ? using.shown : new Set([...this.shown, ...using.shown]))];
    this.#keep(readings, using.items);
    // A value that came during the build is not in the items yet.
    const hasNewer = (): boolean => [...using.readings].some(([{ current }, used]) => current !== used);
    this.isBehind = this.#isLagging || (this.isBehind && hasNewer());
    if (limit !== null) for (const each of Array.from(this.#watchers)) each.end("resourceExhausted", limit.message);
    const parts = this.result?.parts ?? NONE;
    const before = result?.parts ?? NONE;
    const isSame =
      state === this.state &&
      isBehind === this.isBehind &&
      items.length === this.items.length &&
      items.every((item, at) => item === this.items[at]) &&
      before.length === parts.length &&
      before.every(({ key }, at) => key === parts[at]!.key);
    if (!isSame) for (const watcher of this.#watchers) watcher.changed();
  }

  get #shortKey(): string {
    return this.key.slice(0, KEY_CHARS_MAX);
  }

  leave(watcher: Watcher): void {
    if (!this.#watchers.delete(watcher) || this.#watchers.size > 0) return;
    this.#token.sources.delete(this.key);
    this.#feed.size--;
    this.#feed.budget.add(this.#token, -BYTES.source(this.key));
    this.#job.stop();
    this.#feed.agent.timers.cancel(this.#stall);
    const { readings = new Map(), items = NONE } = this.#using ?? {};
    this.#using = null;
    this.#readings = [...this.#readings, ...readings.keys()];
    this.#keep(new Set(), [...this.items, ...items]);
    this.items = NONE;
  }

  /** Afterwards `using.items` are the earlier items. */
  *#take({ resources, ...result }: Built, using: Using): Work<void> {
    const feed = this.#feed;
    const known = new Map(yield* mapped(this.items, (item) => [`${item.kind} ${item.name}`, item] as const));
    let bytes = 0;
    for (const resource of resources) {
      const item = yield* feed.encode(resource, known.get(`${resource.kind} ${resource.name}`));
      if ((bytes += BYTES.item(item)) > ITEMS_MIB_MAX * 2 ** 20)
        throw new Error(`its resources take more than ${ITEMS_MIB_MAX} MiB: make its entries smaller`);
      feed.budget.hold(this.#token, item);
      using.items.push(item);
    }
    [this.items, using.items] = [using.items, [...this.items]];
    this.bytes = bytes + BYTES.source(this.key) + using.readings.size * BYTES.reading("");
    // A stream logs the names that it may not ask for in one line.
    const isRefusedName =
      this.#source.isGuard !== true && [...using.readings.keys()].some(({ isRefused }) => isRefused);
    const logged = new Set(this.result?.problems.map(({ message }) => message));
    const fresh = isRefusedName ? NONE : result.problems.filter(({ message }) => !logged.has(message));
    for (const { message } of fresh.slice(0, LOGGED_MAX))
      feed.warn("an xDS client has a problem", { source: this.#shortKey, problem: message });
    this.state = "built";
    this.fault = "";
    this.result = result;
    this.builds++;
    if (result.partsOf === undefined) this.routing = null;
  }

  #wait(using: Using): void {
    const values = [...using.readings.values()];
    if (values.every(({ state }) => state === "loaded")) this.#watchForStall([...using.readings.keys()]);
    // While it waits for one reading, another that has failed may be one that it can do without.
    const settled = values.some(({ state }) => state === "loading") ? [] : values;
    const errors = settled.flatMap((current) => (current.state === "failed" ? [current.error] : []));
    const refusal = errors.find(({ code }) => code === "permission-denied");
    if (refusal === undefined) {
      this.state = errors.length > 0 ? "broken" : "loading";
      // The failed reading says why.
      this.fault = "";
      return;
    }
    this.state = "denied";
    this.fault = refusal.message;
    this.result = this.routing = null;
    [this.items, using.items] = [NONE, [...this.items]];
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

  /** Leaves all other readings, and gives back the memory of `items`. */
  #keep(readings: ReadonlySet<LiveReading<unknown>>, items: readonly Item[] = NONE): void {
    const left = this.#readings.filter((reading) => !readings.has(reading));
    this.#readings = [...readings];
    for (const item of items) this.#feed.budget.release(this.#token, item);
    if (left.length > 0) startNow(this.#feed.queue, this.#leave(left));
  }

  *#leave(readings: readonly LiveReading<unknown>[]): Work<void> {
    let current = this.#readings;
    let kept = new Set(this.#readings);
    for (const reading of readings) {
      // A later build may use it again.
      if (current !== this.#readings) [current, kept] = [this.#readings, new Set(this.#readings)];
      if (!kept.has(reading) && this.#using?.readings.has(reading) !== true) reading.leave(this);
      yield 2;
    }
  }
}
