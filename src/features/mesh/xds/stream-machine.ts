// One aggregated xDS stream in its state-of-the-world form. It decides what to send, and when:
// https://www.envoyproxy.io/docs/envoy/latest/api-docs/xds_protocol
import { type ByKind, byKind, type Item, KINDS, type Offer } from "./offer.ts";
import type { ResourceKind } from "./resources/source.ts";
import { Subscription } from "./subscription.ts";

/** The most names of one kind that a stream may ask for. */
const NAMES_MAX = 10_000;
const NAME_CHARS_MAX = 1024;
/** How long to wait for an answer, or for a cluster to get warm. Envoy gives up on a warming cluster after 15 s. */
export const CLIENT_PATIENCE_MS = 16_000;
/** How long a name without a resource holds up the others. After 15 s, gRPC decides that they do not exist either. */
export const NAME_PATIENCE_MS = 3000;
/** How long a sidecar that has reconnected keeps its listeners while its proxy is not registered. */
export const MISSING_PATIENCE_MS = 30_000;

/** A request of the client. */
export interface StreamRequest {
  readonly kind: ResourceKind;
  readonly names: readonly string[];
  readonly version: string;
  readonly nonce: string;
  /** The client's reason for rejecting the response with this nonce, or null. */
  readonly rejection: string | null;
}

/** What a stream is told. While it is paused, the connection takes no more bytes. */
export type StreamInput =
  | ({ readonly type: "request" } & StreamRequest)
  | { readonly type: "offer"; readonly offer: Offer }
  | { readonly type: "pause" | "resume" };

/** What a stream's host must do. After "subscribed" it makes a new offer. */
export type StreamEffect =
  | { type: "send"; kind: ResourceKind; version: string; nonce: string; items: readonly Item[] }
  | { type: "subscribed" }
  | { type: "rejected"; kind: ResourceKind; version: string; reason: string }
  | { type: "exhausted"; message: string };

const NOTHING: Offer = { items: byKind(() => new Map()), lacking: [], whole: "loading" };

/** The machine. See ARCHITECTURE.md. */
export class StreamMachine {
  readonly subscriptions: ByKind<Subscription> = byKind((kind) => new Subscription(kind));
  #offer = NOTHING;
  #deadline: number | null = null;
  #nowMs = 0;
  #nonces = 0;
  #isPaused = false;
  #isOver = false;
  #missingAtMs: number | null = null;
  /** Listeners that Envoy still runs, because their successors wait for what they name. */
  #replaced: readonly Item[] = [];

  get deadline(): number | null {
    return this.#deadline;
  }

  step(nowMs: number, input: StreamInput | null): StreamEffect[] {
    const effects: StreamEffect[] = [];
    this.#nowMs = nowMs;
    this.#deadline = null;
    if (this.#isOver) return effects;
    if (input?.type === "request") this.#request(input, effects);
    else if (input?.type === "offer") this.#offer = input.offer;
    else if (input !== null) this.#isPaused = input.type === "pause";
    if (!this.#isPaused && !this.#isOver) for (const kind of KINDS) this.#flush(kind, effects);
    return effects;
  }

  #request({ kind, names, version, nonce, rejection }: StreamRequest, effects: StreamEffect[]): void {
    if (names.length > NAMES_MAX || names.some((name) => name.length > NAME_CHARS_MAX)) {
      this.#isOver = true;
      const limits = `${NAMES_MAX} names of each kind, with ${NAME_CHARS_MAX} characters each`;
      return void effects.push({ type: "exhausted", message: `A stream may ask for at most ${limits}` });
    }
    const own = this.subscriptions[kind];
    // A stale nonce answers nothing, but its request still has the client's newest names.
    if (own.unanswered !== null && nonce === own.nonce) {
      const before = own.accepted;
      own.answer(rejection);
      if (rejection !== null) effects.push({ type: "rejected", kind, version: own.version, reason: rejection });
      else if (kind === "listener") this.#keepReplaced(before);
    }
    if (own.subscribe(names, version)) effects.push({ type: "subscribed" });
    if (this.#replaced.length > 0) this.#replaced = this.#replaced.filter(({ name }) => this.#isWarming(name));
  }

  #keepReplaced(before: ReadonlyMap<string, Item>): void {
    const { listener } = this.subscriptions;
    if (!listener.isWildcard) return;
    const known = new Set(this.#replaced.map(({ name }) => name));
    const replaced = [...before.values()].filter((item) => !listener.has(item) && !known.has(item.name));
    this.#replaced = [...this.#replaced, ...replaced];
  }

  #isWarming(listener: string): boolean {
    const uses = this.subscriptions.listener.accepted.get(listener)?.uses ?? [];
    return uses.some(({ kind, name }) => kind !== "cluster" && !this.subscriptions[kind].accepted.has(name));
  }

  /** Returns true until that time, and asks for a step then. */
  #isBefore(atMs: number): boolean {
    if (this.#nowMs >= atMs) return false;
    this.#deadline = Math.min(this.#deadline ?? atMs, atMs);
    return true;
  }

  #flush(kind: ResourceKind, effects: StreamEffect[]): void {
    const own = this.subscriptions[kind];
    if (!own.isOpen) return;
    const items = own.isWhole ? this.#wholeSet(kind) : this.#changes(kind);
    if (items === null) return;
    // One response at a time, so that a slow client gets only the latest.
    const isBusy = own.unanswered !== null && !(kind === "cluster" && this.#dropsColdCluster(items));
    if (isBusy && this.#isBefore(own.sentAtMs + CLIENT_PATIENCE_MS)) return;
    const changed = own.isWildcard ? items.filter((item) => own.lacks(item)) : [];
    own.send(this.#nowMs, String(++this.#nonces), items, this.#noteOf(kind));
    effects.push({ type: "send", kind, version: own.version, nonce: own.nonce, items });
    // A cluster that comes back before this is answered must get warm again.
    if (kind === "cluster") for (const name of own.accepted.keys()) if (!own.sent.has(name)) own.accepted.delete(name);
    // Envoy warms a changed cluster or listener until its endpoints or routes arrive again.
    for (const { uses } of changed)
      for (const used of uses)
        if (used.kind === "endpoints" || used.kind === "route") this.subscriptions[used.kind].resend(used.name);
  }

  /** Envoy answers only when all clusters are warm, and one that is no longer offered may never get its endpoints. */
  #dropsColdCluster(next: readonly Item[]): boolean {
    const { cluster } = this.subscriptions;
    const kept = new Set(next.map(({ name }) => name));
    return [...cluster.sent.keys()].some((name) => !kept.has(name) && !cluster.accepted.has(name));
  }

  /** The resources to send of a kind that may be sent in part, or null. */
  #changes(kind: ResourceKind): Item[] | null {
    const own = this.subscriptions[kind];
    const offered = this.#offer.items[kind];
    const items: Item[] = [];
    for (const name of own.names) {
      const [next, last] = [offered.get(name), own.sent.get(name)];
      const isWorse = (next?.isStandIn === true && last?.isStandIn === false) || own.mayHaveBetter(next);
      const item = isWorse ? last : (next ?? last);
      if (item !== undefined && own.lacks(item)) items.push(item);
    }
    const ready = kind === "route" ? this.#withWarmClusters(own, items).filter((item) => own.lacks(item)) : items;
    return ready.length === 0 ? null : ready;
  }

  /** All listeners or clusters, or null if they are unchanged or not all known. */
  #wholeSet(kind: ResourceKind): Item[] | null {
    const own = this.subscriptions[kind];
    const found = own.isWildcard ? this.#everything(kind) : this.#named(kind);
    if (found === null) return null;
    const isChanged = found.length !== own.sent.size || found.some((item) => own.lacks(item));
    return isChanged || own.nonce === "" || own.note !== this.#noteOf(kind) ? found : null;
  }

  #noteOf(kind: ResourceKind): string {
    return (kind === "listener" && this.#offer.listenerNote) || "";
  }

  #everything(kind: ResourceKind): Item[] | null {
    const own = this.subscriptions[kind];
    const { whole, items } = this.#offer;
    if (whole === "loading") return null;
    if (whole === "missing" && own.nonce === "") {
      // A new Envoy would report that it is ready. One that has listeners must not keep their intentions for ever.
      if (!own.hasReconnected || kind === "cluster") return null;
      if (this.#isBefore((this.#missingAtMs ??= this.#nowMs) + MISSING_PATIENCE_MS)) return null;
    }
    const offered = [...items[kind].values()];
    if (kind === "cluster") return [...offered, ...this.#clustersInUse()];
    const ready = this.#withWarmClusters(own, offered);
    // In the first response, a listener that is left out would be deleted.
    return own.nonce === "" && ready.length < offered.length ? null : ready;
  }

  /** The clusters that are no longer offered, but that a listener or a route of the client may still name. */
  #clustersInUse(): Item[] {
    const { cluster, listener, route } = this.subscriptions;
    const gone = [...cluster.sent.values()].filter(({ name }) => !this.#offer.items.cluster.has(name));
    if (gone.length === 0) return gone;
    const held = [listener.sent, listener.accepted, route.sent, route.accepted].flatMap((items) => [...items.values()]);
    const uses = [...held, ...this.#replaced].flatMap((item) => item.uses);
    const used = new Set(uses.filter(({ kind }) => kind === "cluster").map(({ name }) => name));
    return gone.filter(({ name }) => used.has(name));
  }

  /** Where a listener or a route names a new cluster that is not warm yet, returns its last version, if any. */
  #withWarmClusters(own: Subscription, items: Item[]): Item[] {
    // A client that asks for clusters by name learns the names from the routes.
    if (!this.subscriptions.cluster.isWildcard) return items;
    const isEarly = (item: Item): boolean => {
      const last = own.sent.get(item.name);
      if (last?.hash === item.hash) return false;
      const isNew = (name: string): boolean => last?.uses.some((used) => used.name === name) !== true;
      return item.uses.some(({ kind, name }) => kind === "cluster" && !this.#isWarm(name) && isNew(name));
    };
    const early = new Set(items.filter(isEarly));
    if (early.size === 0) own.heldAtMs = null;
    if (early.size === 0 || !this.#isBefore((own.heldAtMs ??= this.#nowMs) + CLIENT_PATIENCE_MS)) return items;
    return items.flatMap((item) => (early.has(item) ? (own.sent.get(item.name) ?? []) : item));
  }

  #isWarm(name: string): boolean {
    const { cluster } = this.subscriptions;
    // A cluster that is not offered is one of the bootstrap.
    if (!this.#offer.items.cluster.has(name)) return true;
    const item = cluster.sent.get(name);
    // Envoy applies the valid clusters of a response that it rejects.
    if (item === undefined || !(cluster.accepted.has(name) || cluster.hasRejected(item))) return false;
    return item.uses.every((used) => {
      const own = this.subscriptions[used.kind];
      return own.mayHaveBetter(this.#offer.items[used.kind].get(used.name)) || own.accepted.has(used.name);
    });
  }

  #named(kind: ResourceKind): Item[] | null {
    const own = this.subscriptions[kind];
    const { items, lacking } = this.#offer;
    const reasons = new Map(lacking.filter((each) => each.kind === kind).map(({ name, why }) => [name, why]));
    const found: Item[] = [];
    let unknown = 0;
    for (const name of own.names) {
      const why = reasons.get(name);
      // gRPC asks for a cluster until its last call has ended, so a cluster stays for as long as that.
      const item = items[kind].get(name) ?? (why === "absent" && kind === "listener" ? undefined : own.sent.get(name));
      if (item !== undefined) found.push(item);
      else if (why === undefined && own.nonce === "" && own.inherited.has(name)) return null;
      else if (why !== "absent") unknown++;
    }
    if (unknown === 0) own.heldAtMs = null;
    if (unknown === own.names.size) return null;
    return unknown > 0 && this.#isBefore((own.heldAtMs ??= this.#nowMs) + NAME_PATIENCE_MS) ? null : found;
  }
}
