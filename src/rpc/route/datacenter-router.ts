// Delivers a server's requests to other datacenters. An error that a server there returns is final. If there is no
// reply, another server is tried, but a write is retried only if it certainly did not arrive.
// https://developer.hashicorp.com/consul/docs/architecture/control-plane#cross-datacenter-requests
import type { Timers } from "../../host/timers.ts";
import { type ErrorCode, OperationalError } from "../../types/error.ts";
import type { Random } from "../../util/random.ts";
import type { Topology } from "./route-dependencies.ts";
import { DatacenterServers, type KnownServer } from "../servers/datacenter-servers.ts";
import { isNotCaughtUp, noPath } from "../errors.ts";
import type { Peer, PeerClient } from "../wire/peer-calls.ts";
import { ping } from "../servers/ping.ts";
import { type Delivery, retry, type RetryLink, unlessLost } from "./retry-loop.ts";

/** Another datacenter and its servers. */
export interface KnownDatacenter {
  readonly name: string;
  readonly servers: readonly KnownServer[];
  /** What to do if it cannot be reached, in place of the usual advice. */
  readonly advice?: string;
}

/** The dependencies of `DatacenterRouter`. */
export interface RouterOptions {
  /** This server's own datacenter. */
  readonly datacenter: string;
  readonly client: PeerClient;
  readonly timers: Timers;
  readonly random: Random;
  /** Monotonic milliseconds. */
  now(): number;
  /** Reports whether a request to another datacenter got a reply. */
  asked(datacenter: string, isAnswered: boolean): void;
  /** All other known datacenters. */
  others(): readonly KnownDatacenter[];
  /** Describes the link to an address if it is slow. Otherwise null. */
  readonly slowLink?: ((address: string) => string | null) | undefined;
  /** True if either end of the link is a Worker, which pays for calls. */
  isBilled?(datacenter: string): boolean;
  /** Waits briefly if the datacenter has no server now, but one is about to connect. */
  untilConnected?(datacenter: string): Promise<void> | undefined;
}

/** If a server has not replied after this long, check that it is alive. The check is repeated. */
const DOUBT_MS = 500;
const DOUBT_AGAIN_MS = 3000;
/**
 * On a billed link, a blocking query causes a ping only after this much silence. The call for idle queries is answered
 * more often than that (`idle-links.ts`). If the link has a socket, its loss ends the query sooner.
 */
const BILLED_SILENCE_MS = 50_000;
/**
 * The same for a Worker's calls over a socket. A reply is billed at a twentieth of a request there, and another server
 * can take over.
 */
const SOCKET_SILENCE_MS = 10_000;

/** These errors mean that there was no reply. */
const SILENT: ReadonlySet<ErrorCode> = new Set(["unreachable", "timeout", "outcome-unknown", "refused"]);
/** The server replied that it cannot serve the request. Another one may be able to. */
const UNFIT: ReadonlySet<ErrorCode> = new Set(["unreachable", "shutting-down", "no-leader"]);

/** The other datacenters, as one server knows them. */
export class DatacenterRouter implements Topology {
  readonly #options: RouterOptions;
  readonly #servers = new Map<string, DatacenterServers>();

  constructor(options: RouterOptions) {
    this.#options = options;
  }

  get datacenter(): string {
    return this.#options.datacenter;
  }

  datacenters(): string[] {
    const others = this.#options.others().map(({ name, servers }) => ({ name, distanceMs: median(servers) }));
    others.sort((a, b) => a.distanceMs - b.distanceMs || (a.name < b.name ? -1 : 1));
    return [this.datacenter, ...others.map(({ name }) => name)];
  }

  /** True if the datacenter is known, and either end of the link is a Worker. */
  isBilled(datacenter: string): boolean {
    const { isBilled, others } = this.#options;
    return isBilled?.(datacenter) === true && others().some(({ name }) => name === datacenter);
  }

  /** True if none of its servers has replied recently. */
  isSilent(datacenter: string): boolean {
    return this.#servers.get(datacenter)?.isSilent ?? false;
  }

  /** Call this when the known datacenters or their servers have changed. */
  changed(): void {
    const known = new Set(this.#options.others().map(({ name }) => name));
    for (const name of this.#servers.keys()) if (!known.has(name)) this.#servers.delete(name);
    for (const servers of this.#servers.values()) servers.update();
  }

  /**
   * Delivers a request to one of the datacenter's servers.
   * @throws OperationalError `no-path-to-datacenter`, `datacenter-unreachable`, `outcome-unknown`, or that server's
   * own.
   */
  deliver<T>(datacenter: string, delivery: Delivery<T>): Promise<T> {
    const { now } = this.#options;
    let asked: Asked | null = null;
    /** A server there has replied that it has not caught up, so the link is not at fault. */
    let isStarting = false;
    const giveUp = (cause: OperationalError | null): OperationalError =>
      isStarting || cause?.code === "no-leader"
        ? new OperationalError("no-leader", `No cluster leader in datacenter '${datacenter}'`, { cause })
        : this.#unreachable(datacenter, cause);
    const link: RetryLink<T> = {
      waitsForLeader: true,
      attempt: async () => {
        asked = null;
        const connecting = delivery.hasClient === true ? this.#options.untilConnected?.(datacenter) : undefined;
        if (connecting !== undefined) await connecting;
        const servers = this.#of(datacenter);
        const peer = await servers.choose();
        asked = { datacenter, servers, peer, isWrite: delivery.isWrite, askedMs: now() };
        const answer = await this.#whileAlive(asked, delivery.isBlocking, Promise.resolve(delivery.send(peer)));
        servers.answered(peer);
        this.#options.asked(datacenter, true);
        return answer;
      },
      failed: (error) => {
        if (asked === null) throw giveUp(error);
        isStarting ||= isNotCaughtUp(error);
        this.#judge(asked, error);
      },
      exhausted: giveUp,
    };
    return retry(link, delivery, now);
  }

  #of(datacenter: string): DatacenterServers {
    let servers = this.#servers.get(datacenter);
    if (servers !== undefined) return servers;
    const { client, timers, random, now, others } = this.#options;
    const known = (): readonly KnownServer[] => others().find(({ name }) => name === datacenter)?.servers ?? [];
    if (!others().some(({ name }) => name === datacenter)) throw noPath();
    servers = new DatacenterServers({ timers, random, now, ping: (peer) => ping(client, peer), known });
    this.#servers.set(datacenter, servers);
    return servers;
  }

  /** Demotes a server that failed. @throws OperationalError if the request must not be retried. */
  #judge({ datacenter, servers, peer, isWrite }: Asked, error: OperationalError): void {
    const { code, message, isAnswer } = error;
    if (isAnswer) {
      if (code === "outcome-unknown") throw new OperationalError(code, `datacenter '${datacenter}': ${message}`);
      if (code === "no-path-to-datacenter") {
        servers.failed(peer, message);
        throw this.#unreachable(datacenter, error);
      }
      if (!UNFIT.has(code)) {
        servers.answered(peer);
        this.#options.asked(datacenter, true);
        throw error;
      }
      if (code === "unreachable") servers.refused(peer, message);
      else servers.failed(peer, message);
      if (code === "shutting-down" && isWrite) throw this.#unknown(datacenter, servers, peer, message);
      return;
    }
    if (!SILENT.has(code)) throw error;
    // One late call says little about the others, so only a ping can end those.
    if (code === "timeout") servers.late(peer, message);
    else servers.failed(peer, message);
    if (code !== "unreachable" && isWrite) throw this.#unknown(datacenter, servers, peer, message);
  }

  /** @throws OperationalError if the server fails first: `unreachable` for a read, `outcome-unknown` for a write. */
  #whileAlive<T>(
    { datacenter, servers, peer, isWrite, askedMs }: Asked,
    isBlocking: boolean,
    call: Promise<T>,
  ): Promise<T> {
    const { timers, isBilled } = this.#options;
    // A gateway has no server id.
    const silenceMs = peer.id === "" ? BILLED_SILENCE_MS : SOCKET_SILENCE_MS;
    const trustedMs = isBlocking && isBilled?.(datacenter) === true ? silenceMs : undefined;
    return unlessLost(call, (giveUp) => {
      let isAsking = false;
      const forget = servers.onChange(() => {
        // A new leader may take seconds to find a server that has just moved. A read need not wait there.
        if (!isWrite && servers.isLeftBehind(peer, askedMs))
          return giveUp(new OperationalError("unreachable", "it has no leader"));
        const why = servers.lost(peer, askedMs);
        if (why === null || isAsking) return;
        if (!isWrite) return giveUp(new OperationalError("unreachable", why));
        // No other server can take a write over, and a lossy link may have held up one ping.
        isAsking = true;
        void servers.answers(peer).then((isThere) => {
          isAsking = false;
          if (!isThere) giveUp(new OperationalError("outcome-unknown", why));
        });
      });
      const doubt = (): void => {
        timer = timers.after(servers.doubt(peer, trustedMs) ? DOUBT_AGAIN_MS : DOUBT_MS, doubt);
      };
      let timer = timers.after(DOUBT_MS, doubt);
      return () => {
        forget();
        timers.cancel(timer);
      };
    });
  }

  /** Consul's error text, followed by the link that failed and what to check. */
  #unreachable(datacenter: string, error: unknown): OperationalError {
    if (
      error instanceof OperationalError &&
      error.code !== "unreachable" &&
      error.code !== "timeout" &&
      !error.isAnswer
    )
      return error;
    this.#options.asked(datacenter, false);
    return new OperationalError(
      "datacenter-unreachable",
      `Remote DC has no server currently reachable: datacenter '${datacenter}' from datacenter '${this.datacenter}': ` +
        `${(error as Error).message}. Nothing was done there. ${this.#advice(datacenter)}`,
      { cause: error },
    );
  }

  #advice(datacenter: string): string {
    const { servers = [], advice } = this.#options.others().find(({ name }) => name === datacenter) ?? {};
    const slow = servers.flatMap(({ peer }) => this.#options.slowLink?.(peer.address) ?? [])[0];
    // Its ports have worked a moment ago.
    if (slow !== undefined) return `${slow} It may be overloaded or down: run doctor here`;
    if (advice !== undefined) return advice;
    // A gateway has no server id.
    return servers.some(({ peer }) => peer.id !== "")
      ? "Check that the server ports of its servers can be reached from the servers here; `members -wan` shows what is known of them"
      : "Check its address and token in remote_datacenters of the servers here, and what answers at that address";
  }

  #unknown(datacenter: string, servers: DatacenterServers, peer: Peer, why: string): OperationalError {
    this.#options.asked(datacenter, false);
    return new OperationalError(
      "outcome-unknown",
      `the link from datacenter '${this.datacenter}' to '${datacenter}' (${servers.nameOf(peer)} at ${peer.address}) ` +
        `broke before the answer: ${why.replace(`${peer.address}: `, "")}. The write may have been done there: check the data before you retry`,
    );
  }
}

/** One attempt at a server of another datacenter. */
interface Asked {
  datacenter: string;
  servers: DatacenterServers;
  peer: Peer;
  isWrite: boolean;
  askedMs: number;
}

/** The median round-trip time, by which Consul sorts datacenters. Infinite if too few servers have been measured. */
function median(servers: readonly KnownServer[]): number {
  const distances = servers.map(({ distanceMs }) => distanceMs ?? Infinity).sort((a, b) => a - b);
  return distances[Math.floor(distances.length / 2)] ?? Infinity;
}
