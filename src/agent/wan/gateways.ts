// Tracks datacenters reached through a gateway (`remote_datacenters`). They do not gossip, so each is pinged, with
// backoff on failure. The ping measures liveness and distance and verifies the configured name; a datacenter with the
// wrong name gets no requests. No pings are sent if either side hibernates. Requests then detect failures.
// A datacenter from before 0.8.0 gets no requests either.
import type { RemoteDatacenter } from "../../config/config-types.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { BILLED, PING_PATH } from "../../rpc/servers/ping.ts";
import type { Peer, PeerClient } from "../../rpc/wire/peer-calls.ts";
import type { KnownDatacenter } from "../../rpc/route/datacenter-router.ts";
import { OperationalError } from "../../types/error.ts";
import { backoffMs } from "../../util/backoff.ts";
import type { Random } from "../../util/random.ts";
import { isOlderPeer, olderMessage } from "../pool/older-agents.ts";
import type { Logger } from "../telemetry/logger.ts";

/** Dependencies of `Gateways`. */
export interface GatewaysOptions {
  readonly datacenters: readonly RemoteDatacenter[];
  /** This agent hibernates when idle. */
  readonly isSleeper: boolean;
  readonly client: PeerClient;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /** Monotonic milliseconds. */
  now(): number;
  /** Called when a gateway is added, removed or changes state. */
  changed(): void;
}

const INTERVAL_MS = 30_000;
const BACKOFF_MIN_MS = 1000;
const BACKOFF_MAX_MS = 60_000;
const TIMEOUT_MS = 5000;
/** Weight of a new sample in the moving average. */
const SMOOTHING = 0.25;
const NOTHING = new Uint8Array(0);

interface Gateway {
  readonly name: string;
  readonly peer: Peer & { readonly datacenter: string };
  readonly token: string;
  readonly sleeps: boolean;
  /** Its reply to a ping has said that it is a Worker, where requests are billed. */
  isBilled: boolean;
  /** It runs a version from before 0.8.0. */
  isOlder: boolean;
  /** Removed or replaced by a reload. The result of its pending ping is ignored. */
  isGone: boolean;
  /** Null before the first answer or failure. */
  isAlive: boolean | null;
  /** Why it is unreachable. */
  why: string;
  distanceMs: number | null;
  failures: number;
  timer: Timer | null;
}

/** Pings the gateways from `start` to `stop`. */
export class Gateways {
  readonly #options: GatewaysOptions;
  #gateways: readonly Gateway[];
  #isStarted = false;
  #isStopped = false;

  constructor(options: GatewaysOptions) {
    this.#options = options;
    this.#gateways = options.datacenters.map(fresh);
  }

  start(): void {
    this.#isStarted = true;
    for (const gateway of this.#gateways) this.#begin(gateway);
  }

  #begin(gateway: Gateway): void {
    if (!this.#options.isSleeper) void this.#ping(gateway);
  }

  /** Applies a reloaded list. Unchanged gateways keep their state; new or changed ones are pinged immediately. */
  set(datacenters: readonly RemoteDatacenter[]): void {
    const { timers, logger, changed } = this.#options;
    if (this.#isStopped) return;
    const before = new Map(this.#gateways.map((gateway) => [gateway.name, gateway]));
    const added: Gateway[] = [];
    this.#gateways = datacenters.map((datacenter) => {
      const known = before.get(datacenter.name);
      if (
        known?.peer.address === datacenter.address &&
        known.token === datacenter.token &&
        known.sleeps === (datacenter.sleeps ?? false)
      ) {
        before.delete(datacenter.name);
        return known;
      }
      const gateway = fresh(datacenter);
      added.push(gateway);
      return gateway;
    });
    for (const gateway of before.values()) {
      gateway.isGone = true;
      timers.cancel(gateway.timer);
      if (!datacenters.some(({ name }) => name === gateway.name))
        logger.info("remote datacenter is no longer configured", { datacenter: gateway.name });
    }
    if (before.size > 0 || added.length > 0) changed();
    if (this.#isStarted) for (const gateway of added) this.#begin(gateway);
  }

  stop(): void {
    this.#isStopped = true;
    for (const { timer } of this.#gateways) this.#options.timers.cancel(timer);
  }

  /** The datacenters for the router. A gateway that has not been pinged yet counts as alive. */
  get datacenters(): KnownDatacenter[] {
    return this.#gateways.map(({ name, peer, isAlive, isOlder, distanceMs }) => ({
      name,
      servers: isOlder ? [] : [{ peer, name: `gateway.${name}`, isAlive: isAlive !== false, distanceMs }],
      ...(isOlder && { advice: olderMessage("It") }),
    }));
  }

  /** Reports whether the datacenter is configured as one that hibernates when idle. */
  sleeps(datacenter: string): boolean {
    return this.#gateways.some(({ name, sleeps }) => name === datacenter && sleeps);
  }

  /** True if a ping has shown that the datacenter is a Worker, although it is not configured with `sleeps`. */
  isBilled(datacenter: string): boolean {
    return this.#gateways.some(({ name, isBilled }) => name === datacenter && isBilled);
  }

  async #ping(gateway: Gateway): Promise<void> {
    const { client, timers, random, now } = this.#options;
    let nextMs: number;
    try {
      if (gateway.isAlive !== true) gateway.isOlder = await isOlderPeer(client, gateway.peer);
      if (gateway.isOlder) throw new OperationalError("unsupported", olderMessage(`Datacenter '${gateway.name}'`));
      if (gateway.sleeps) return gateway.isAlive === false ? this.#setAlive(gateway, true, null) : undefined;
      const startedMs = now();
      const reply = await client.call(gateway.peer, PING_PATH, NOTHING, TIMEOUT_MS);
      if (this.#isStopped || gateway.isGone) return;
      this.#measured(gateway, now() - startedMs);
      gateway.isBilled = reply[0] === BILLED;
      gateway.failures = 0;
      nextMs = INTERVAL_MS;
      this.#setAlive(gateway, true, null);
    } catch (error) {
      if (this.#isStopped || gateway.isGone || (gateway.sleeps && !gateway.isOlder)) return;
      nextMs = backoffMs(gateway.failures++, BACKOFF_MIN_MS, BACKOFF_MAX_MS);
      this.#setAlive(gateway, false, error);
    }
    gateway.timer = timers.after(nextMs * (1 + random.float() / 4), () => void this.#ping(gateway));
  }

  #measured(gateway: Gateway, rttMs: number): void {
    const { distanceMs } = gateway;
    // Accept a lower sample immediately, since the first ping includes connection setup.
    gateway.distanceMs =
      distanceMs === null || rttMs < distanceMs ? rttMs : distanceMs + SMOOTHING * (rttMs - distanceMs);
  }

  /** Records a ping result, and logs it if the state or the reason changed. */
  #setAlive(gateway: Gateway, isAlive: boolean, error: unknown): void {
    const { logger, changed } = this.#options;
    const why = isAlive ? "" : String((error as Error).message);
    const isNews = gateway.isAlive !== isAlive || gateway.why !== why;
    gateway.isAlive = isAlive;
    gateway.why = why;
    if (!isNews) return;
    const fields = { datacenter: gateway.name, address: gateway.peer.address };
    if (isAlive) logger.info("remote datacenter is reachable", fields);
    else logger.warn("remote datacenter cannot be reached, will try again", { ...fields, error });
    changed();
  }
}

/** Returns the state of a gateway that has not been pinged yet. */
const fresh = ({ name, address, token, sleeps = false }: RemoteDatacenter): Gateway => ({
  name,
  peer: { id: "", address, datacenter: name },
  token,
  sleeps,
  isBilled: false,
  isOlder: false,
  isGone: false,
  isAlive: null,
  why: "",
  distanceMs: null,
  failures: 0,
  timer: null,
});
