// Chooses which server of another datacenter to call: responsive servers first, then nearby ones. Each agent breaks
// ties by its own random order, which spreads the load. The choice lasts for minutes, so reads do not go back in time
// and connections are reused.
//
// When one server is slow, all are pinged, because the usual cause is a lost link to all of them. A server that does
// not reply is demoted for a while. If none is left, the next request pings them again, at most every two seconds. So
// when a link is down, requests wait for one ping and after that fail immediately.
import type { Timers } from "../../host/timers.ts";
import { OperationalError } from "../../types/error.ts";
import type { Random } from "../../util/random.ts";
import { ChangeSignal } from "./change-signal.ts";
import type { Peer } from "../wire/peer-calls.ts";

/** What this agent knows about a server. */
export interface KnownServer {
  readonly peer: Peer;
  /** It has also spoken at this address, so it has probably moved there. */
  readonly secondAddress?: string;
  /** The display name. */
  readonly name: string;
  /** False if the pool considers it failed. */
  readonly isAlive: boolean;
  /** The round-trip time, or null if it has not been measured. */
  readonly distanceMs: number | null;
}

/** Dependencies of `DatacenterServers`. */
export interface DatacenterServersOptions {
  readonly timers: Timers;
  readonly random: Random;
  /** Monotonic milliseconds. */
  now(): number;
  /** Resolves when the server replies, to false if it has no leader. Rejects after too long a silence. */
  ping(peer: Peer): Promise<unknown>;
  /** Returns the currently known servers. */
  known(): readonly KnownServer[];
}

/** How long an unresponsive server ranks below all responsive ones. */
const DEMOTED_MS = 30_000;
/** The minimum time from the start of one ping to an unresponsive server to the next, and from its end. */
const RETRY_MS = 2000;
const REST_MS = 500;
/** `doubt` ignores a server that has replied within this time. */
const TRUSTED_MS = 500;
/** The interval between shuffles of the order, plus up to 50% jitter. */
const REDRAW_MS = 120_000;
/** A server is near if its round trip exceeds the shortest by at most this time plus this fraction. */
const NEAR_MS = 5;
const NEAR_SHARE = 0.25;

interface Entry {
  known: KnownServer;
  /** Whether it is among the nearest servers. */
  isNear: boolean;
  /** When it was found unresponsive, and why. */
  silentSinceMs: number | null;
  why: string;
  /** It was demoted for a refusal, so it may still answer the calls in flight. */
  hasRefused: boolean;
  /** When `#seek` may ping it again. */
  dueMs: number;
  answeredMs: number;
  ping: Promise<boolean> | null;
  /** What it said of its leader in its last reply to a ping, and when. */
  said: { hasLeader: unknown; atMs: number } | null;
}

/** The servers of one datacenter. */
export class DatacenterServers {
  readonly #options: DatacenterServersOptions;
  readonly #changed: ChangeSignal;
  #entries: Entry[] = [];
  #redrawMs = 0;

  constructor(options: DatacenterServersOptions) {
    this.#options = options;
    this.#changed = new ChangeSignal(options.timers);
    this.update();
  }

  /** Refreshes the list from `known()`. */
  update(): void {
    const { random } = this.#options;
    const known = this.#options.known().flatMap(atEachAddress);
    const entries: Entry[] = [];
    const order = new Map(this.#entries.map((entry, at) => [entry, at]));
    const near = nearest(known);
    for (const server of known) {
      const entry = this.#entry(server.peer) ?? fresh(server);
      const wasAlive = entry.known.isAlive;
      entry.known = server;
      // Trust the pool when it reports a server alive. A reported failure may be stale, so check it with a ping.
      if (server.isAlive && !wasAlive) entry.silentSinceMs = null;
      else if (!server.isAlive && wasAlive && entry.silentSinceMs === null) void this.#ping(entry);
      entry.isNear = server.distanceMs === null || server.distanceMs <= near;
      entries.push(entry);
    }
    const old = entries.filter((entry) => order.has(entry));
    old.sort((a, b) => (order.get(a) as number) - (order.get(b) as number));
    // Insert new servers at random positions, so that not every agent switches to them.
    for (const entry of entries) if (!order.has(entry)) old.splice(random.below(old.length + 1), 0, entry);
    this.#entries = old;
    this.#changed.tell();
  }

  /**
   * Returns the server to call. If none is known to be responsive, waits for one to reply to a ping.
   * @throws OperationalError `unreachable`, listing each server and its failure.
   */
  choose(): Peer | Promise<Peer> {
    this.#redraw();
    const best = this.#best();
    return best === null ? this.#seek() : best.known.peer;
  }

  /** True if no server has replied recently. */
  get isSilent(): boolean {
    return this.#best() === null;
  }

  /** Demotes a server that did not reply, and abandons its calls. */
  failed(peer: Peer, why: string): void {
    const entry = this.#entry(peer);
    if (entry === null) return;
    this.#silent(entry, why);
    this.#changed.tell();
  }

  /** Demotes a server at which one call has timed out, until it replies to a ping. Its other calls go on until then. */
  late(peer: Peer, why: string): void {
    const entry = this.#entry(peer);
    if (entry === null) return;
    this.refused(peer, why);
    void this.#ping(entry);
  }

  /** Demotes a server that takes no new calls, without abandoning those in flight. */
  refused(peer: Peer, why: string): void {
    const entry = this.#entry(peer);
    if (entry === null) return;
    this.#silent(entry, why);
    entry.hasRefused = true;
    this.#changed.tell();
  }

  /** Records a reply from the server. */
  answered(peer: Peer): void {
    const entry = this.#entry(peer);
    if (entry === null) return;
    entry.answeredMs = this.#options.now();
    entry.silentSinceMs = null;
  }

  /**
   * Pings a slow server, and all others that are believed responsive. Returns false without pinging if the server has
   * replied within `trustedMs`.
   */
  doubt(peer: Peer, trustedMs: number = TRUSTED_MS): boolean {
    const entry = this.#entry(peer);
    if (entry === null || this.#options.now() - entry.answeredMs < trustedMs) return false;
    for (const each of this.#entries) if (each === entry || each.silentSinceMs === null) void this.#ping(each);
    return true;
  }

  /**
   * Returns the reason to abandon a call that started at `askedMs`, or null to keep waiting. Failures before the call
   * do not count, so a server gets another chance after its demotion.
   */
  lost(peer: Peer, askedMs: number): string | null {
    const entry = this.#entry(peer);
    if (entry === null) return "it has left or changed its address";
    return entry.hasRefused || entry.silentSinceMs === null || entry.silentSinceMs < askedMs ? null : entry.why;
  }

  /** True if, since `askedMs`, the server has said that it has no leader, and another one that it has. */
  isLeftBehind(peer: Peer, askedMs: number): boolean {
    const hasSaid = (entry: Entry | null, hasLeader: boolean): boolean =>
      entry?.said?.hasLeader === hasLeader && entry.said.atMs > askedMs && entry.silentSinceMs === null;
    return hasSaid(this.#entry(peer), false) && this.#entries.some((other) => hasSaid(other, true));
  }

  /** Pings a server. Resolves to whether it has replied. */
  async answers(peer: Peer): Promise<boolean> {
    const entry = this.#entry(peer);
    return entry !== null && (await this.#ping(entry));
  }

  /** Calls `listener` whenever a server's state may have changed. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    return this.#changed.onChange(listener);
  }

  /** The display name of a server. */
  nameOf(peer: Peer): string {
    return this.#entry(peer)?.known.name ?? peer.id;
  }

  #entry({ id, address }: Peer): Entry | null {
    return this.#entries.find(({ known }) => known.peer.id === id && known.peer.address === address) ?? null;
  }

  #best(): Entry | null {
    const since = this.#options.now() - DEMOTED_MS;
    let best: Entry | null = null;
    for (const entry of this.#entries) {
      const { known, silentSinceMs, answeredMs } = entry;
      // A server that the pool considers failed is usable only if it has replied recently.
      const isThere = known.isAlive
        ? silentSinceMs === null || silentSinceMs <= since
        : silentSinceMs === null && answeredMs > since;
      if (!isThere) continue;
      if (best === null || rank(entry) > rank(best)) best = entry;
    }
    return best;
  }

  /** Returns the first server that replies to a ping. */
  async #seek(): Promise<Peer> {
    const now = this.#options.now();
    const due = this.#entries.filter(({ ping, dueMs }) => ping !== null || now >= dueMs);
    const pings = due.map(async (entry) => {
      if (await this.#ping(entry)) return entry.known.peer;
      throw new Error(entry.why);
    });
    try {
      return await Promise.any(pings);
    } catch {
      const each = this.#entries.map(({ known, why }) => `${known.name} at ${known.peer.address}: ${why}`);
      throw new OperationalError("unreachable", each.length === 0 ? "none of its servers is known" : each.join("; "));
    }
  }

  /** Resolves to whether the server replied. Concurrent callers share one ping. */
  #ping(entry: Entry): Promise<boolean> {
    const { now, ping } = this.#options;
    if (entry.ping !== null) return entry.ping;
    const askedMs = now();
    const asked = ping(entry.known.peer).then(
      (hasLeader) => {
        entry.said = { hasLeader, atMs: now() };
        entry.silentSinceMs = null;
        entry.answeredMs = now();
        return true;
      },
      (error: unknown) => {
        this.#silent(entry, (error as Error).message);
        return false;
      },
    );
    entry.ping = asked.then((isThere) => {
      entry.ping = null;
      entry.dueMs = Math.max(askedMs + RETRY_MS, now() + REST_MS);
      this.#changed.tell();
      return isThere;
    });
    return entry.ping;
  }

  #silent(entry: Entry, why: string): void {
    const { now } = this.#options;
    entry.silentSinceMs = now();
    entry.hasRefused = false;
    // The error message already shows the name and address before the reason.
    entry.why = why.replace(`${entry.known.peer.address}: `, "");
  }

  #redraw(): void {
    const { now, random } = this.#options;
    if (now() < this.#redrawMs) return;
    this.update();
    this.#redrawMs = now() + REDRAW_MS * (1 + random.float() / 2);
    const entries = this.#entries;
    for (let at = entries.length - 1; at > 0; at -= 1) {
      const other = random.below(at + 1);
      [entries[at], entries[other]] = [entries[other] as Entry, entries[at] as Entry];
    }
  }
}

/** Being alive matters more than being near. */
const rank = ({ known, isNear }: Entry): number => (known.isAlive ? 2 : 0) + (isNear ? 1 : 0);

/** Of a server's two addresses, neither is trusted before it has replied. */
function atEachAddress(server: KnownServer): KnownServer[] {
  const { peer, secondAddress } = server;
  if (secondAddress === undefined) return [server];
  return [peer.address, secondAddress].map((address) => ({ ...server, peer: { ...peer, address }, isAlive: false }));
}

function fresh(known: KnownServer): Entry {
  return {
    known,
    isNear: true,
    silentSinceMs: null,
    why: "",
    hasRefused: false,
    dueMs: Number.NEGATIVE_INFINITY,
    answeredMs: Number.NEGATIVE_INFINITY,
    ping: null,
    said: null,
  };
}

/** The longest round trip that still counts as near. */
function nearest(servers: readonly KnownServer[]): number {
  const distances = servers.flatMap(({ distanceMs }) => (distanceMs === null ? [] : [distanceMs]));
  return distances.length === 0 ? Infinity : Math.min(...distances) * (1 + NEAR_SHARE) + NEAR_MS;
}
