// One aggregated xDS stream in its state-of-the-world form. It decides what to send, and when:
// https://www.envoyproxy.io/docs/envoy/latest/api-docs/xds_protocol
//
// Its inputs are the client's requests, and "offers": all resources that are built for the client at present. A cluster
// is "warm" once Envoy has accepted it with its endpoints and secrets. A route to a new cluster waits for that.
import { type ByKind, byKind, isReal, type Item, KINDS, type Offer, type Reference } from "./offer.ts";
import type { ResourceKind } from "./resources/source.ts";
import { Subscription } from "./subscription.ts";

/** The most names of one kind that a stream may ask for. */
const NAMES_MAX = 10_000;
const NAME_CHARS_MAX = 1024;
/** How long to wait for an answer, or for a cluster to get warm. Envoy gives up on a warming cluster after 15 s. */
export const CLIENT_TIMEOUT_MS = 16_000;
/** How long a name without a resource holds up the others. After 15 s, gRPC decides that they do not exist either. */
export const NAME_TIMEOUT_MS = 3000;
/** How long a sidecar that has reconnected keeps its listeners while its proxy is not registered. */
export const MISSING_TIMEOUT_MS = 30_000;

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

/** Why a stream may not ask for these names, or null. */
export const namesFault = (names: readonly string[]): string | null =>
  names.length > NAMES_MAX || names.some((name) => name.length > NAME_CHARS_MAX)
    ? `A stream may ask for at most ${NAMES_MAX} names of each kind, with ${NAME_CHARS_MAX} characters each`
    : null;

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
  /** What changed clusters use besides their endpoints, by the name of those. It is sent again after them. */
  #afterEndpoints: Map<string, readonly Reference[]> | null = null;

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
    if (this.#isPaused || this.#isOver) return effects;
    for (const kind of KINDS) this.#flush(kind, effects);
    if (this.subscriptions.secret.due !== null) this.#flush("secret", effects);
    return effects;
  }

  #request({ kind, names, version, nonce, rejection }: StreamRequest, effects: StreamEffect[]): void {
    const fault = namesFault(names);
    if (fault !== null) {
      this.#isOver = true;
      return void effects.push({ type: "exhausted", message: fault });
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
    if (isBusy && this.#isBefore(own.sentAtMs + CLIENT_TIMEOUT_MS)) return;
    const changed = own.isWildcard ? items.filter((item) => own.lacks(item)) : [];
    own.send(this.#nowMs, String(++this.#nonces), items, this.#noteOf(kind));
    effects.push({ type: "send", kind, version: own.version, nonce: own.nonce, items });
    // A cluster that comes back before this is answered must get warm again.
    if (kind === "cluster") for (const name of own.accepted.keys()) if (!own.sent.has(name)) own.accepted.delete(name);
    if (kind === "cluster")
      for (const name of this.#afterEndpoints?.keys() ?? [])
        if (!own.sent.has(name)) this.#afterEndpoints!.delete(name);
    for (const item of changed) this.#resendUses(item);
    if (kind === "endpoints") for (const { name } of items) this.#resendAfter(name);
  }

  /**
   * Envoy warms a changed cluster or listener until what it names arrives again. It asks for no new name, although it
   * starts new subscriptions if their settings have changed. A cluster subscribes to secrets once it has endpoints.
   */
  #resendUses({ uses }: Item): void {
    const endpoints = uses.find(({ kind }) => kind === "endpoints");
    for (const { kind, name } of endpoints === undefined ? uses : [endpoints])
      if (kind !== "cluster") this.subscriptions[kind].resend(name);
    const secrets = uses.filter(({ kind }) => kind === "secret");
    if (endpoints !== undefined && secrets.length > 0)
      (this.#afterEndpoints ??= new Map()).set(endpoints.name, secrets);
  }

  #resendAfter(endpoints: string): void {
    for (const { kind, name } of this.#afterEndpoints?.get(endpoints) ?? []) this.subscriptions[kind].resend(name);
    if (this.#afterEndpoints?.delete(endpoints) === true && this.#afterEndpoints.size === 0)
      this.#afterEndpoints = null;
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
      const next = offered.get(name);
      const last = own.sent.get(name);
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

  /** The listeners or clusters for a client that has asked for all of them, or null while the response must wait. */
  #everything(kind: ResourceKind): Item[] | null {
    const own = this.subscriptions[kind];
    const { whole, items } = this.#offer;
    if (whole === "loading") return null;
    if (whole === "missing" && own.nonce === "") {
      // A new Envoy would report that it is ready. One that has listeners must not keep their intentions for ever.
      if (!own.hasReconnected || kind === "cluster") return null;
      if (this.#isBefore((this.#missingAtMs ??= this.#nowMs) + MISSING_TIMEOUT_MS)) return null;
    }
    const offered = [...items[kind].values()];
    if (kind === "cluster") {
      // This set removes the clusters of the client's old routes, so the new routes must be able to follow at once.
      const isTooEarly = own.hasReconnected && own.nonce === "" && offered.some((item) => this.#isLoading(item));
      return isTooEarly ? null : [...offered, ...this.#clustersInUse()];
    }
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

  /** True if the endpoints of this cluster are not built yet. */
  #isLoading({ uses }: Item): boolean {
    return uses.some(({ kind, name }) => kind === "endpoints" && !this.#offer.items.endpoints.has(name));
  }

  /** Where a listener or a route names a new cluster that is not ready yet, returns its last version, if any. */
  #withWarmClusters(own: Subscription, items: Item[]): Item[] {
    // A client that asks for clusters by name learns the names from the routes, so it cannot warm them first.
    const canWarm = this.subscriptions.cluster.isWildcard;
    const unread = new Set<Item>();
    const cold = new Set<Item>();
    for (const item of items) {
      const last = own.sent.get(item.name);
      if (last?.hash === item.hash) continue;
      const known = new Set(last?.uses.map(({ name }) => name));
      const added = item.uses.filter(({ kind, name }) => kind === "cluster" && !known.has(name));
      const mayHaveOne = own.hasReconnected && (own.isWhole ? own.nonce === "" : own.inherited.has(item.name));
      const isUnread = ({ name }: Reference): boolean =>
        last === undefined ? mayHaveOne && this.#isUnbuilt(name) : this.#isUnread(name);
      if (added.some(isUnread)) unread.add(item);
      else if (canWarm && added.some(({ name }) => !this.#isWarm(name))) cold.add(item);
    }
    // The wait for the client to warm a cluster has a time limit, but the wait for our own reads has none. What the
    // client already runs is better than a route to a cluster without endpoints.
    if (cold.size === 0) own.heldAtMs = null;
    else if (!this.#isBefore((own.heldAtMs ??= this.#nowMs) + CLIENT_TIMEOUT_MS)) cold.clear();
    return items.flatMap((item) => (unread.has(item) || cold.has(item) ? (own.sent.get(item.name) ?? []) : item));
  }

  /** True if this cluster's endpoints are not offered yet, not even as a stand-in for a failed read. */
  #isUnbuilt(cluster: string): boolean {
    if (!this.subscriptions.cluster.isWildcard)
      return !this.#offer.items.endpoints.has(cluster) && !this.subscriptions.endpoints.inherited.has(cluster);
    const item = this.#offer.items.cluster.get(cluster);
    return item !== undefined && this.#isLoading(item);
  }

  /** True if the agent does not know what this cluster needs, because a read is slow or fails. */
  #isUnread(cluster: string): boolean {
    const { items, behind } = this.#offer;
    const uses: readonly Reference[] = this.subscriptions.cluster.isWildcard
      ? (items.cluster.get(cluster)?.uses ?? [])
      : [{ kind: "endpoints", name: cluster }];
    return uses.some(
      ({ kind, name }) =>
        (kind === "endpoints" && behind?.has(name) === true) ||
        !(isReal(items[kind].get(name)) || (!items[kind].has(name) && isReal(this.subscriptions[kind].sent.get(name)))),
    );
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
      const offered = this.#offer.items[used.kind].get(used.name);
      // What it has accepted may be a stand-in, or out of date.
      return own.mayHaveBetter(offered) || (own.accepted.has(used.name) && !(isReal(offered) && own.lacks(offered)));
    });
  }

  /** The listeners or clusters that the client has asked for by name, or null while the response must wait. */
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
    return unknown > 0 && this.#isBefore((own.heldAtMs ??= this.#nowMs) + NAME_TIMEOUT_MS) ? null : found;
  }
}
