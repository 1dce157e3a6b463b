// Finds the sources that one client needs, and joins their results into an offer.
import { type ByKind, byKind, type Item, type Offer } from "../offer.ts";
import { sourceOfName } from "../resources/proxyless.ts";
import type { Admitted, ResourceKind, Source } from "../resources/source.ts";
import { NOT_REGISTERED, proxySource } from "../resources/sources.ts";
import type { Feed, TokenFeed } from "./feed.ts";
import { LiveSource, type Watcher } from "./live-source.ts";

/** What a client other than a sidecar may ask for. */
const BY_NAME: readonly ResourceKind[] = ["listener", "route", "cluster", "endpoints"];

const isOutbound = ({ json }: Item): boolean =>
  (JSON.parse(json) as { traffic_direction?: string }).traffic_direction === "OUTBOUND";

function dropInbound(listeners: Map<string, Item>): void {
  for (const item of listeners.values()) if (!isOutbound(item)) listeners.delete(item.name);
}

type Asked = ByKind<{ readonly names: ReadonlySet<string> }>;

/** What an offer consists of so far. */
interface Found {
  readonly sources: Set<LiveSource>;
  readonly items: ByKind<Map<string, Item>>;
}

/** The sources of one stream. */
export class ClientFeed {
  sources: Set<LiveSource> = new Set();
  /** A sidecar's main source, once it has had an offer. */
  proxy: LiveSource | null = null;
  /** True while a sidecar's intentions cannot be built. It loses its inbound listeners, rather than obey old ones. */
  isClosed = false;
  readonly #feed: Feed;
  readonly #token: TokenFeed;
  readonly #watcher: Watcher;
  readonly #proxySource: Source | null;

  /** @param proxyId null unless the client is a sidecar. */
  constructor(feed: Feed, token: TokenFeed, watcher: Watcher, proxyId: string | null) {
    this.#feed = feed;
    this.#token = token;
    this.#watcher = watcher;
    this.#proxySource = proxyId === null ? null : proxySource(proxyId);
  }

  /** Starts the sources that are needed now, and leaves the others. @throws LimitReached */
  offer(asked: Asked): Offer {
    const found: Found = { sources: new Set(), items: byKind(() => new Map()) };
    if (this.#proxySource !== null) this.proxy = this.#use(this.#proxySource, found);
    const lacking = this.#proxySource === null ? this.#useNames(asked, found) : [];
    const { sources, items } = found;
    this.isClosed = [...sources].some((live) => live.isFailedGuard);
    if (this.isClosed) dropInbound(items.listener);
    this.#keep(sources);
    return { items, lacking, whole: this.#whole };
  }

  /** Who gets into a sidecar's service, or null while that is not known. */
  get admitted(): Admitted | null {
    for (const { result } of this.sources) if (result?.admitted !== undefined) return result.admitted;
    return null;
  }

  stop(): void {
    this.#keep(new Set());
  }

  /** Adds a source and its parts to `found`. */
  #use(source: Source, found: Found): LiveSource {
    const live = LiveSource.watch(this.#feed, this.#token, source, this.#watcher);
    if (found.sources.has(live)) return live;
    found.sources.add(live);
    // At once, so that `stop` leaves it even if a later source reaches a limit.
    this.sources.add(live);
    for (const item of live.items) found.items[item.kind].set(item.name, item);
    for (const part of live.result?.parts ?? []) this.#use(part, found);
    return live;
  }

  /** Adds the sources of the names to `found`. Returns the listeners and clusters that they do not give. */
  #useNames(asked: Asked, found: Found): Offer["lacking"] {
    const lacking: Offer["lacking"][number][] = [];
    for (const kind of BY_NAME)
      for (const name of asked[kind].names) {
        if (found.items[kind].has(name)) continue;
        const source = sourceOfName(kind, name);
        const state = source === null ? "built" : this.#use(source, found).state;
        if (found.items[kind].has(name) || state === "loading") continue;
        if (kind === "listener" || kind === "cluster")
          lacking.push({ kind, name, why: state === "broken" ? "broken" : "absent" });
      }
    return lacking;
  }

  get #whole(): Offer["whole"] {
    if (this.proxy === null) return "known";
    const { result, state } = this.proxy;
    if (result === null) return state === "broken" ? "missing" : "loading";
    return result.problems === NOT_REGISTERED ? "missing" : "known";
  }

  #keep(used: Set<LiveSource>): void {
    for (const live of this.sources) if (!used.has(live)) live.leave(this.#watcher);
    this.sources = used;
  }
}
