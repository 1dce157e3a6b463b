// A "source" builds some xDS resources from "readings": values that are followed with blocking requests. This holds a
// source's last result, builds it again when one of its readings changes, and tells the streams that use it.
import type { Timer } from "../../../../host/timers.ts";
import type { OperationalError } from "../../../../types/error.ts";
import type { Work } from "../../../../util/interruptible-work.ts";
import type { Item } from "../offer.ts";
import type { RuleProblem, XdsSource } from "../resources/source.ts";
import { BYTES, LimitReached } from "./budget.ts";
import type { XdsFeed } from "./feed.ts";
import type { LiveReading, ReadingSubscriber } from "./live-reading.ts";
import { SlicedJob, startNow } from "./sliced-job.ts";
import { type BuildOutcome, type BuildResult, SourceBuild } from "./source-build.ts";
import type { TokenFeed } from "./token-feed.ts";
import type { Routing } from "./working-routes.ts";

/**
 * Two readings can disagree for a moment, because one has seen a change before the other. If that lasts this long, they
 * are all read again from the start.
 */
const STALL_MS = 5000;
/** How many new problems of one build are logged. */
const LOGGED_MAX = 10;
/** How much of a source's key appears in messages. */
const KEY_CHARS_MAX = 200;
/** The least cost of a build, which may start a few readings. */
const BUILD_ROWS = 16;
const NONE: readonly never[] = [];

/** What a stream uses of a source. It hears only of changes to these. */
type Offered = Pick<LiveSource, "state" | "isBehind" | "items" | "result">;

/** A stream that uses a source. */
export interface SourceWatcher {
  changed(): void;
  end(status: "permissionDenied" | "resourceExhausted", message: string): void;
}

/** One source, for all streams of one token. */
export class LiveSource implements ReadingSubscriber {
  readonly key: string;
  /** How its last build ended. Unless it was "denied", an earlier result stays. */
  state: "loading" | "built" | "denied" | "broken" = "loading";
  /** Why it is denied or broken. */
  fault = "";
  /** The last result without its resources, or null. */
  result: BuildResult | null = null;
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
  readonly #watchers = new Set<SourceWatcher>();
  readonly #source: XdsSource;
  readonly #feed: XdsFeed;
  readonly #token: TokenFeed;
  #readings: readonly LiveReading<unknown>[] = NONE;
  #stall: Timer | null = null;
  /** The build that is under way. */
  #build: SourceBuild | null = null;

  /** Finds or starts a source, and adds a watcher to it. @throws LimitReached */
  static watch(feed: XdsFeed, token: TokenFeed, source: XdsSource, watcher: SourceWatcher): LiveSource {
    let live = token.sources.get(source.key) as LiveSource | undefined;
    if (live === undefined) {
      feed.admit("sources", token.sources.size, token, BYTES.source(source.key));
      token.sources.set(source.key, (live = new LiveSource(feed, token, source)));
    }
    live.#watchers.add(watcher);
    return live;
  }

  constructor(feed: XdsFeed, token: TokenFeed, source: XdsSource) {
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

  get problems(): RuleProblem[] {
    const warnings = [this.fault, ...this.#readings.map(({ warning }) => warning)].filter((text) => text !== "");
    return [
      ...(this.result?.problems ?? []),
      ...warnings.map((message): RuleProblem => ({ effect: "warning", message })),
    ];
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

  leave(watcher: SourceWatcher): void {
    if (!this.#watchers.delete(watcher) || this.#watchers.size > 0) return;
    this.#token.sources.delete(this.key);
    this.#feed.size--;
    this.#feed.budget.add(this.#token, -BYTES.source(this.key));
    this.#job.stop();
    this.#feed.agent.timers.cancel(this.#stall);
    this.#readings = [...this.#readings, ...(this.#build?.readings.keys() ?? NONE)];
    this.#build?.abandon();
    this.#build = null;
    this.#replaceItems(NONE);
    this.#keepOnly(new Set());
  }

  get #shortKey(): string {
    return this.key.slice(0, KEY_CHARS_MAX);
  }

  /** Only the build pauses. Its outcome takes effect in one step, so no stream sees a part of it. */
  *#run(): Work<void> {
    yield BUILD_ROWS;
    const before: Offered = { state: this.state, isBehind: this.isBehind, items: this.items, result: this.result };
    this.#feed.agent.timers.cancel(this.#stall);
    const build = new SourceBuild(this.#feed, this.#token, this);
    this.#build = build;
    const outcome = yield* build.run(this.#source, this.result?.memory, this.items);
    this.#build = null;

    this.#commit(outcome, build);
    this.#follow(build);
    if (outcome.kind === "threw" && outcome.error instanceof LimitReached)
      for (const watcher of Array.from(this.#watchers)) watcher.end("resourceExhausted", outcome.error.message);
    if (!isSameOffer(before, this)) for (const watcher of this.#watchers) watcher.changed();
  }

  #commit(outcome: BuildOutcome, build: SourceBuild): void {
    switch (outcome.kind) {
      case "built":
        this.#logNewProblems(outcome.result.problems, build);
        this.#replaceItems(outcome.items);
        this.result = outcome.result;
        this.bytes = outcome.bytes + BYTES.source(this.key) + build.readings.size * BYTES.reading("");
        this.builds++;
        if (outcome.result.partsOf === undefined) this.routing = null;
        return this.#setState("built");
      case "loading":
        return this.#setState("loading");
      case "inconsistent":
        this.#watchForStall([...build.readings.keys()]);
        return this.#setState("loading");
      case "denied":
        this.#replaceItems(NONE);
        this.result = null;
        this.routing = null;
        return this.#setState("denied", outcome.message);
      case "read-failed":
        return this.#setState("broken");
      case "threw": {
        const { error } = outcome;
        const fault = `Cannot build ${this.#shortKey}: ${error.message}`;
        if (fault !== this.fault && !(error instanceof LimitReached))
          this.#feed.log.error("failed to build xDS resources", { source: this.#shortKey, error });
        return this.#setState("broken", fault);
      }
    }
  }

  #setState(state: LiveSource["state"], fault: string = ""): void {
    this.state = state;
    this.fault = fault;
  }

  #replaceItems(items: readonly Item[]): void {
    for (const item of this.items) this.#feed.budget.release(this.#token, item);
    this.items = items;
  }

  #logNewProblems(problems: readonly RuleProblem[], { readings }: SourceBuild): void {
    // A stream logs the names that it may not ask for in one line.
    if (this.#source.isGuard !== true && [...readings.keys()].some(({ isRefused }) => isRefused)) return;
    const logged = new Set(this.result?.problems.map(({ message }) => message));
    for (const { message } of problems.filter((each) => !logged.has(each.message)).slice(0, LOGGED_MAX))
      this.#feed.warn("an xDS client has a problem", { source: this.#shortKey, problem: message });
  }

  /** From now on, the source follows what this build has read. */
  #follow(build: SourceBuild): void {
    if (this.state === "built") {
      this.chains = [...build.chains];
      this.shown = [...build.shown];
      this.#keepOnly(new Set(build.readings.keys()));
    } else {
      // A build that stopped early will need the other readings again, and without servers their values would be lost.
      if (build.chains.size > this.chains.length) this.chains = [...build.chains];
      this.shown = [...new Set([...this.shown, ...build.shown])];
      this.#keepOnly(new Set([...build.readings.keys(), ...this.#readings]));
    }
    // A value that came during the build is not in the items yet.
    this.isBehind = this.#isLagging || (this.isBehind && build.isOutdated);
  }

  /** A blocking read can miss a change that lowers its index, such as a restore between two requests. */
  #watchForStall(readings: readonly LiveReading<unknown>[]): void {
    this.#stall = this.#feed.agent.timers.after(STALL_MS, () => {
      if (readings.some(({ warning }) => warning !== "")) return this.#watchForStall(readings);
      for (const reading of readings) reading.isRetired = true;
      this.#keepOnly(new Set(this.#readings.filter(({ isRetired }) => !isRetired)));
      this.changed();
    });
  }

  /** Leaves all other readings. */
  #keepOnly(readings: ReadonlySet<LiveReading<unknown>>): void {
    const unused = this.#readings.filter((reading) => !readings.has(reading));
    this.#readings = [...readings];
    if (unused.length > 0) startNow(this.#feed.queue, this.#leaveReadings(unused));
  }

  *#leaveReadings(unused: readonly LiveReading<unknown>[]): Work<void> {
    let current = this.#readings;
    let kept = new Set(current);
    for (const reading of unused) {
      // A later build may use it again.
      if (current !== this.#readings) {
        current = this.#readings;
        kept = new Set(current);
      }
      if (!kept.has(reading) && this.#build?.readings.has(reading) !== true) reading.leave(this);
      yield 2;
    }
  }
}

function isSameOffer(a: Offered, b: Offered): boolean {
  const partsOfA = a.result?.parts ?? NONE;
  const partsOfB = b.result?.parts ?? NONE;
  return (
    a.state === b.state &&
    a.isBehind === b.isBehind &&
    a.items.length === b.items.length &&
    a.items.every((item, at) => item === b.items[at]) &&
    partsOfA.length === partsOfB.length &&
    partsOfA.every(({ key }, at) => key === partsOfB[at]!.key)
  );
}
