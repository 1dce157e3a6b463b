// Collects what one xDS client may be sent. A "source" builds some resources, such as a sidecar's listeners or one
// cluster's endpoints, and may name further sources as its "parts". This finds the sources that the client needs, and
// joins their resources into an "offer", from which the stream picks what to send.
import type { Work } from "../../../../util/interruptible-work.ts";
import { type ByKind, byKind, isReal, type Item, type Offer } from "../offer.ts";
import { sourceOfName } from "../resources/proxyless.ts";
import type { AdmittedSources, ResourceKind, XdsSource } from "../resources/source.ts";
import { NOT_REGISTERED, proxySource } from "../resources/sources.ts";
import { BYTES } from "./budget.ts";
import type { XdsFeed } from "./feed.ts";
import { LiveSource, type SourceWatcher } from "./live-source.ts";
import { startNow } from "./sliced-job.ts";
import type { TokenFeed } from "./token-feed.ts";
import { type Routing, workingRouting } from "./working-routes.ts";

/** What a client other than a sidecar may ask for. */
const BY_NAME: readonly ResourceKind[] = ["listener", "route", "cluster", "endpoints"];
/** Leaving a source takes about as long as handling this many rows. */
const LEAVE_ROWS = 4;
/** Offering this many items takes about as long as handling a row. */
const ITEMS_A_ROW = 16;

/** The first such field is the listener's own. */
const isOutbound = ({ json }: Item): boolean => /"traffic_direction":"(\w+)"/.exec(json)?.[1] === "OUTBOUND";

function dropInbound(listeners: Map<string, Item>): void {
  for (const item of listeners.values()) if (!isOutbound(item)) listeners.delete(item.name);
}

/** The names that a client asks for, and what it was sent. */
export type Subscriptions = ByKind<{ readonly names: ReadonlySet<string>; readonly sent?: ReadonlyMap<string, Item> }>;

/** What an offer consists of so far. */
interface Found {
  readonly sources: Set<LiveSource>;
  readonly items: ByKind<Map<string, Item>>;
  readonly behind: Set<string>;
  readonly unread: Map<string, "loading" | "failing">;
  readonly withheld: Set<ResourceKind>;
  admitted: AdmittedSources | null;
  isClosed: boolean;
  /** The number of sources and items, and what the sources take. */
  count: number;
  bytes: number;
}

/** The sources of one stream. */
export class ClientFeed implements SourceWatcher {
  sources: Set<LiveSource> = new Set();
  /** A sidecar's main source, once it has had an offer. */
  proxy: LiveSource | null = null;
  /** True while a sidecar's intentions cannot be built. It loses its inbound listeners, rather than obey old ones. */
  isClosed = false;
  /** Who gets into a sidecar's service by the last offer, or null while that is not known. */
  admitted: AdmittedSources | null = null;
  /** True if the last offer had resources that the token may read. */
  isServed = false;
  /** About what the sources of the last offer take. */
  bytes = 0;
  /** True if the last offer followed clusters only because the client still has them. */
  followsOldClusters = false;
  /** The stream, or what is kept of it. */
  owner: SourceWatcher;
  readonly #feed: XdsFeed;
  readonly #token: TokenFeed;
  readonly #proxySource: XdsSource | null;
  /** The parts of each cluster that a sidecar was offered. */
  readonly #partsOf: WeakMap<Item, readonly XdsSource[]> | null;
  /** The offer's own part of the budget. */
  #heldBytes = 0;

  /** @param proxyId null unless the client is a sidecar. */
  constructor(feed: XdsFeed, token: TokenFeed, owner: SourceWatcher, proxyId: string | null) {
    this.#feed = feed;
    this.#token = token;
    this.owner = owner;
    this.#proxySource = proxyId === null ? null : proxySource(proxyId);
    this.#partsOf = proxyId === null ? null : new WeakMap();
  }

  changed(): void {
    this.owner.changed();
  }

  end(status: "permissionDenied" | "resourceExhausted", message: string): void {
    this.owner.end(status, message);
  }

  /** True if the servers of this datacenter do not answer. */
  get isCutOff(): boolean {
    return [...this.sources].some(({ isCutOff }) => isCutOff);
  }

  /** Starts the sources that are needed now, and leaves the others. @throws LimitReached */
  *offer(asked: Subscriptions): Work<Offer> {
    const found: Found = {
      sources: new Set(),
      items: byKind(() => new Map()),
      behind: new Set(),
      unread: new Map(),
      withheld: new Set(),
      admitted: null,
      isClosed: false,
      count: 0,
      bytes: 0,
    };
    const { items, behind, withheld } = found;
    let whole: Offer["whole"] = "known";
    let lacking: Offer["lacking"] = [];
    if (this.#proxySource === null) lacking = yield* this.#useNames(asked, found);
    else {
      this.proxy = this.#watch(this.#proxySource);
      whole = wholeOf(this.proxy);
      yield* this.#add(this.proxy, found);
      yield* this.#addOldClusters(asked, found);
    }
    if (found.isClosed) dropInbound(items.listener);
    this.#hold(found.count * BYTES.offered);
    for (const live of this.sources) {
      if (found.sources.has(live)) continue;
      this.sources.delete(live);
      live.leave(this);
      yield LEAVE_ROWS;
    }
    ({ isClosed: this.isClosed, admitted: this.admitted, bytes: this.bytes } = found);
    this.isServed = this.proxy === null ? items.endpoints.size > 0 : items.listener.size > 0;
    return { items, lacking, whole, ...(behind.size > 0 && { behind }), ...(withheld.size > 0 && { withheld }) };
  }

  /** It makes no more offers. */
  stop(): void {
    const { sources } = this;
    this.sources = new Set();
    this.#hold(0);
    startNow(this.#feed.queue, this.#leave(sources));
  }

  *#leave(sources: Iterable<LiveSource>): Work<void> {
    for (const live of sources) {
      live.leave(this);
      yield LEAVE_ROWS;
    }
  }

  #hold(bytes: number): void {
    this.#feed.budget.add(this.#token, bytes - this.#heldBytes);
    this.#heldBytes = bytes;
  }

  #watch(source: XdsSource): LiveSource {
    const live = LiveSource.watch(this.#feed, this.#token, source, this);
    // At once, so that `stop` leaves it even if the offer is never finished.
    this.sources.add(live);
    return live;
  }

  /** Adds a source and its parts to `found`. All of one source is taken before it can change. */
  *#add(live: LiveSource, found: Found): Work<void> {
    if (found.sources.has(live)) return;
    const { items, result, builds: build, isBehind } = live;
    found.sources.add(live);
    found.count += 1 + items.length;
    found.bytes += live.bytes;
    found.isClosed ||= live.isFailedGuard;
    found.admitted ??= result?.admitted ?? null;
    if (result === null && live.state === "loading") found.unread.set(live.key, "loading");
    else if (isBehind || items.length === 0 || !items.every(isReal)) found.unread.set(live.key, "failing");
    if (found.count * BYTES.offered > this.#heldBytes) this.#hold(found.count * BYTES.offered);
    yield 1 + Math.floor(items.length / ITEMS_A_ROW);
    for (const part of result?.parts ?? []) yield* this.#add(this.#watch(part), found);
    const partsOf = result?.partsOf;
    for (const item of partsOf === undefined ? items : yield* this.#working(live, { build, items, partsOf }, found)) {
      found.items[item.kind].set(item.name, item);
      if (isBehind && item.kind === "endpoints") found.behind.add(item.name);
    }
  }

  /** The items to offer of a source with listeners or routes. Adds the parts that their earlier versions need. */
  *#working(live: LiveSource, next: Routing, found: Found): Work<readonly Item[]> {
    const last = live.routing;
    const routing = last === null ? next : yield* workingRouting(last, next, found.unread);
    // Other streams take their turns in between, and may have seen a later build.
    if (live.routing === last && next.build >= (last?.build ?? 0)) live.routing = routing;
    for (const kind of routing.withheld ?? []) found.withheld.add(kind);
    if (routing !== next)
      for (const [name, parts] of routing.partsOf)
        if (!next.partsOf.has(name)) for (const part of parts) yield* this.#add(this.#watch(part), found);
    if (this.#partsOf !== null)
      for (const item of routing.items)
        if (item.kind === "cluster") this.#partsOf.set(item, routing.partsOf.get(item.name) ?? []);
    return routing.items;
  }

  /** A sidecar keeps a cluster while a route may name it, for example after it has rejected the next one. */
  *#addOldClusters({ cluster }: Subscriptions, found: Found): Work<void> {
    const offered = found.items.cluster;
    const old = [...(cluster.sent?.values() ?? [])].filter(({ name }) => !offered.has(name));
    this.followsOldClusters = old.length > 0;
    // Its newest endpoints are there already if the cluster has come back, and only waits for them.
    for (const item of old.filter(({ name }) => !found.items.endpoints.has(name)))
      for (const part of this.#partsOf!.get(item) ?? []) yield* this.#add(this.#watch(part), found);
  }

  /** Adds the sources of the names to `found`. Returns the listeners and clusters that they do not give. */
  *#useNames(asked: Subscriptions, found: Found): Work<Offer["lacking"]> {
    const lacking: Offer["lacking"][number][] = [];
    for (const kind of BY_NAME)
      for (const name of asked[kind].names) {
        if (found.items[kind].has(name)) continue;
        const source = sourceOfName(kind, name);
        const live = source && this.#watch(source);
        // A source that was added in an earlier step may have been built since.
        const isNewer = live?.items.some((item) => item.kind === kind && item.name === name) === true;
        const state = live?.state ?? "built";
        if (live === null) yield 1;
        else yield* this.#add(live, found);
        if (isNewer || state === "loading") continue;
        if (kind === "listener" || kind === "cluster")
          lacking.push({ kind, name, why: state === "broken" ? "broken" : "absent" });
      }
    return lacking;
  }
}

function wholeOf({ result, state }: LiveSource): Offer["whole"] {
  if (result === null) return state === "broken" ? "missing" : "loading";
  return result.problems === NOT_REGISTERED ? "missing" : "known";
}
