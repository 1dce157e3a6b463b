// Syncs the node's network coordinate to the catalog, for `rtt` and `?near=`. It is sent only if it has moved, or if
// the catalog's copy is missing or different. The check runs at Consul's update rate: every 15 seconds plus jitter, and
// less often in clusters with thousands of nodes.
// https://developer.hashicorp.com/consul/docs/architecture/coordinates
import type { InternalTimings } from "../../config/config-types.ts";
import { catalogNode } from "../../endpoint/catalog.ts";
import { coordinateNode, coordinateUpdate } from "../../endpoint/coordinate.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import { askedBy, newRequest } from "../../rpc/request.ts";
import type { Route } from "../../rpc/route/route.ts";
import { OperationalError } from "../../types/error.ts";
import type { Coordinate } from "../../types/records.ts";
import { backoffMs } from "../../util/backoff.ts";
import type { Random } from "../../util/random.ts";
import type { Logger } from "../telemetry/logger.ts";
import type { AgentTokens } from "../agent-tokens.ts";

/** Dependencies of `CoordinateSync`. */
export interface CoordinateSyncOptions {
  route: Route;
  tokens: Pick<AgentTokens, "agent">;
  timers: Timers;
  random: Random;
  logger: Logger;
  nodeName: string;
  /** Returns the agent's current coordinate. */
  coordinate(): Coordinate;
  timings: Pick<InternalTimings, "syncCoordinateIntervalMinMs" | "syncCoordinateRateTarget">;
  /** Returns the current number of members in the datacenter. */
  clusterSize(): number;
}

/** Delay before the first sync, and before the first retry while the node is not in the catalog. */
const FIRST_MS = 1000;
const MS_PER_SECOND = 1000;

/** Keeps the catalog's coordinate up to date, from `start` to `stop`. */
export class CoordinateSync {
  readonly #options: CoordinateSyncOptions;
  #timer: Timer | null = null;
  #stopped = false;
  /** The coordinate that a server last had or took. */
  #sent: Coordinate | null = null;
  /** How many syncs in a row did not find the node. */
  #misses = 0;

  constructor(options: CoordinateSyncOptions) {
    this.#options = options;
  }

  start(): void {
    const { timers, random } = this.#options;
    this.#timer = timers.after(FIRST_MS, () => {
      // The agents of a large cluster may all have started at once.
      const sharedMs = this.#sharedMs;
      if (sharedMs > FIRST_MS) this.#wait(sharedMs * random.float());
      else void this.#sync();
    });
  }

  stop(): void {
    this.#stopped = true;
    this.#options.timers.cancel(this.#timer);
  }

  #wait(ms: number): void {
    if (!this.#stopped) this.#timer = this.#options.timers.after(ms, () => void this.#sync());
  }

  /** How long all agents need for one sync each, at the target rate. */
  get #sharedMs(): number {
    const { timings, clusterSize } = this.#options;
    return (clusterSize() / timings.syncCoordinateRateTarget) * MS_PER_SECOND;
  }

  async #sync(): Promise<void> {
    const { random, logger, timings } = this.#options;
    const jitter = 1 + random.float();
    let isMissing = false;
    try {
      isMissing = !(await this.#send());
    } catch (error) {
      if (error instanceof OperationalError && error.code === "permission-denied")
        logger.warn("Coordinate update blocked by ACLs", { error });
      else if (!this.#stopped) logger.error("Coordinate update error", { error });
    }
    const { syncCoordinateIntervalMinMs: minMs } = timings;
    const ownMs = isMissing ? backoffMs(this.#misses, FIRST_MS, minMs) : minMs * jitter;
    this.#misses = isMissing ? this.#misses + 1 : 0;
    this.#wait(Math.max(ownMs, this.#sharedMs * jitter));
  }

  /** Sends the coordinate if needed. Returns false if the node is not in the catalog yet. @throws OperationalError */
  async #send(): Promise<boolean> {
    const { route, nodeName } = this.#options;
    const Coord = this.#options.coordinate();
    const origin = askedBy(this.#options.tokens.agent);
    // Every probe moves the coordinate, and then there is no need to ask what the catalog has.
    if (this.#sent === null || isSame(this.#sent, Coord)) {
      const known = await route.query(newRequest(coordinateNode, nodeName, origin));
      const own = known.shared.read.value.find(({ Segment }) => Segment === "");
      this.#sent = own?.Coord ?? null;
      if (own !== undefined && isSame(own.Coord, Coord)) return true;
      if (own === undefined) {
        const node = await route.query(newRequest(catalogNode, nodeName, origin));
        if (node.shared.read.value === null) return false;
      }
    }
    await route.command(newRequest(coordinateUpdate, [{ Node: nodeName, Segment: "", Coord }], origin));
    this.#sent = Coord;
    return true;
  }
}

function isSame(a: Coordinate, b: Coordinate): boolean {
  return (
    a.Error === b.Error &&
    a.Adjustment === b.Adjustment &&
    a.Height === b.Height &&
    a.Vec.length === b.Vec.length &&
    a.Vec.every((part, at) => part === b.Vec[at])
  );
}
