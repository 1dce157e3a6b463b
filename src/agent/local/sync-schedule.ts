// A state machine that schedules anti-entropy. A partial sync runs as soon as something changes. A full sync runs at
// startup, every minute, 15 seconds after a failure, and within 3 seconds of a server appearing. The delays have a
// random stagger that grows with the cluster.
// https://developer.hashicorp.com/consul/docs/concept/consistency (anti-entropy)
import { unreachable } from "../../util/assert.ts";
import type { Random } from "../../util/random.ts";

const intervalDefaultMs = 60_000;
const retryMs = 15_000;
/** After a failure, the agents of a large cluster come back at about this rate. */
const retriesPerSecond = 100;
const serverUpMs = 3000;
const scaleThreshold = 128;

/** The stagger multiplier: 1 for up to 128 nodes, plus 1 for each doubling. */
export function scaleFactor(nodes: number): number {
  let factor = 1;
  for (let size = scaleThreshold; size < nodes; size *= 2) factor += 1;
  return factor;
}

/** Inputs to `SyncSchedule`. */
export type SyncInput =
  /** With `isInSync`, the first full sync comes only after the interval. */
  | { type: "start"; isInSync?: true }
  /** The local state is out of sync. */
  | { type: "changed" }
  /** A server appeared. Earlier updates may have been lost with the servers that received them. */
  | { type: "server-up" }
  /** A token changed, so requests that ACLs refused may be allowed now. */
  | { type: "token-changed" }
  | { type: "cluster-size"; nodes: number }
  /** The sync finished. `ok` is false if any request failed, and `refused` is true if all failures were refusals. */
  | { type: "done"; ok: boolean; refused?: boolean }
  /** Suspends syncing during a bulk change. Pauses nest. */
  | { type: "pause" }
  | { type: "resume" }
  | { type: "timeout" };

/** Run one sync, then dispatch `done`. A full sync compares with the catalog first. */
export interface SyncEffect {
  type: "sync";
  full: boolean;
}

/** Decides when to sync. At most one sync runs at a time. */
export class SyncSchedule {
  readonly #random: Random;
  readonly #intervalMs: number;
  #nodes = 1;
  #paused = 0;
  #syncing: "full" | "partial" | null = null;
  #changed = false;
  /** When the next full sync is due; null before the start. */
  #fullAt: number | null = null;
  /**
   * Suppresses partial syncs after a failed full sync, since no server is replying. A refusal does not set this flag,
   * because it can recur for as long as the refused record exists. Nor does a failed partial sync, which may be just
   * one lost message.
   */
  #retrying = false;

  constructor(random: Random, intervalMs: number = intervalDefaultMs) {
    this.#random = random;
    this.#intervalMs = intervalMs;
  }

  get deadline(): number | null {
    return this.#syncing !== null || this.#paused > 0 ? null : this.#fullAt;
  }

  step(now: number, input: SyncInput): SyncEffect[] {
    switch (input.type) {
      case "start":
        this.#fullAt ??= input.isInSync ? now + this.#intervalMs : now;
        break;
      case "changed":
        this.#changed = true;
        break;
      case "server-up":
        if (this.#fullAt !== null) this.#fullAt = Math.min(this.#fullAt, now + this.#stagger(serverUpMs));
        break;
      case "token-changed":
        if (this.#fullAt !== null) this.#fullAt = now;
        break;
      case "cluster-size":
        this.#nodes = input.nodes;
        break;
      case "done":
        this.#done(now, input.ok, input.refused ?? false);
        break;
      case "pause":
        this.#paused += 1;
        break;
      case "resume":
        this.#paused = Math.max(0, this.#paused - 1);
        break;
      case "timeout":
        break;
      default:
        unreachable(input);
    }
    return this.#start(now);
  }

  #done(now: number, ok: boolean, refused: boolean): void {
    if (this.#syncing === null) return;
    this.#retrying = this.#syncing === "full" && !ok && !refused;
    this.#syncing = null;
    if (!ok) {
      // The catalog is wrong until the retry, so that is spread no more than the servers need.
      const spreadMs = Math.max(retryMs, (this.#nodes / retriesPerSecond) * 1000);
      const retryAt = now + retryMs + Math.floor(this.#random.float() * spreadMs);
      // Keep an earlier deadline, such as one set by a new server.
      this.#fullAt = Math.min(this.#fullAt ?? retryAt, retryAt);
    }
  }

  #start(now: number): SyncEffect[] {
    if (this.#syncing !== null || this.#paused > 0 || this.#fullAt === null) return [];
    if (this.#fullAt <= now) {
      this.#syncing = "full";
      this.#fullAt = now + this.#intervalMs + this.#stagger(this.#intervalMs);
    } else if (this.#changed && !this.#retrying) this.#syncing = "partial";
    else return [];
    this.#changed = false;
    return [{ type: "sync", full: this.#syncing === "full" }];
  }

  /** Returns a random delay of up to `ms` times the cluster's scale factor. */
  #stagger(ms: number): number {
    return Math.floor(this.#random.float() * ms * scaleFactor(this.#nodes));
  }
}
