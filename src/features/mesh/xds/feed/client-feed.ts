// Finds the sources that one client needs, and joins their results into an offer.
import { type ByKind, byKind, type Item, type Offer } from "../offer.ts";
import { sourceOfName } from "../resources/proxyless.ts";
import type { ResourceKind, Source } from "../resources/source.ts";
import { NOT_REGISTERED, proxySource } from "../resources/sources.ts";
import type { Feed, TokenFeed } from "./feed.ts";
import { LiveSource, type Watcher } from "./live-source.ts";

/** What a client other than a sidecar may ask for. */
const BY_NAME: readonly ResourceKind[] = ["listener", "route", "cluster", "endpoints"];

const isOutbound = ({ json }: Item): boolean =>
  (JSON.parse(json) as { traffic_direction?: string }).traffic_direction === "OUTBOUND";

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
    [this.#feed, this.#token, this.#watcher] = [feed, token, watcher];
    this.#proxySource = proxyId === null ? null : proxySource(proxyId);
  }

  /** Starts the sources that are needed now, and leaves the others. @throws LimitReached */
  offer(asked: ByKind<{ readonly names: ReadonlySet<string> }>): Offer {
    const items = byKind(() => new Map<string, Item>());
    const lacking: Offer["lacking"][number][] = [];
    const used = new Set<LiveSource>();
    const add = (source: Source): LiveSource => {
      const live = LiveSource.watch(this.#feed, this.#token, source, this.#watcher);
      if (used.has(live)) return live;
      used.add(live);
      this.sources.add(live);
      const isGuard = source.isGuard === true || live.items.some(({ kind }) => kind === "extension");
      if (isGuard && (live.state === "broken" || live.state === "denied")) this.isClosed = true;
      for (const item of live.items) items[item.kind].set(item.name, item);
      for (const part of live.result?.parts ?? []) add(part);
      return live;
    };
    this.isClosed = false;
    if (this.#proxySource !== null) this.proxy = add(this.#proxySource);
    else
      for (const kind of BY_NAME)
        for (const name of asked[kind].names) {
          if (items[kind].has(name)) continue;
          const source = sourceOfName(kind, name);
          const state = source === null ? "built" : add(source).state;
          if (items[kind].has(name) || state === "loading" || kind === "route" || kind === "endpoints") continue;
          lacking.push({ kind, name, why: state === "broken" ? "broken" : "absent" });
        }
    if (this.isClosed)
      for (const item of items.listener.values()) if (!isOutbound(item)) items.listener.delete(item.name);
    this.#keep(used);
    return { items, lacking, whole: this.#whole };
  }

  stop(): void {
    this.#keep(new Set());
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
