// Admission control. Under overload, a client's request waits at the agent that it reached first, until few enough
// requests of its kind are in flight. Only that agent knows whether the client is still there, so it can drop the
// request before any work is spent on it. See "Overload" in ../DESIGN.md.
import type { Timers } from "../../host/timers.ts";
import { memoryShare } from "../../util/memory-budget.ts";
import type { AnyRequest, Origin } from "../request.ts";
import { abandoned, type Caller, type ShedReason } from "./caller.ts";
import { RequestQueue } from "./request-queue.ts";

/** A larger body counts as several requests, and must reserve its memory. */
export const SMALL_BODY_BYTES: number = 16 * 1024;
/** Clients choose the names of datacenters. Beyond this many queues, the empty ones are forgotten. */
const QUEUES_MAX = 256;
/** A generous estimate of what a waiting DNS lookup holds. */
const LOOKUP_BYTES = 8 * 1024;
/** A hang-up shows within this many turns of the event loop after its request. Bun has needed three. */
const HANG_UP_TURNS = 5;

/** How many requests one with this body counts as. */
export const weightOf = (bodyBytes: number): number => Math.ceil(bodyBytes / SMALL_BODY_BYTES) || 1;

/** The queues of one agent. Each kind of request has its own, so one that hangs or floods holds up no other. */
export class Admission {
  /** Called for each request that is dropped or refused. */
  onShed: (reason: ShedReason) => void = () => {};
  readonly #timers: Timers;
  readonly #datacenter: () => string;
  readonly #queues = new Map<string, RequestQueue>();
  readonly #lookupsMax: number;

  /** @param datacenter returns the agent's own */
  constructor(timers: Timers, datacenter: () => string) {
    this.#timers = timers;
    this.#datacenter = datacenter;
    this.#lookupsMax = memoryShare(timers, "waiting") / LOOKUP_BYTES;
  }

  /** Runs a request's work, now or in its turn. @throws OperationalError `rate-limited` if nothing was done. */
  run<T>(request: AnyRequest, work: () => T | Promise<T>): T | Promise<T> {
    const { caller, endpoint, datacenter, read } = request;
    if (caller === undefined || caller.isAdmitted) return work();
    caller.isAdmitted = true;
    if (!mayWait(request)) return work();
    const weight = weightOf(caller.bodyBytes ?? 0);
    let kind = endpoint.name;
    if (caller.isDns === true) kind = "dns";
    else if (weight > 1) kind += " large";
    else if (read.consistency === "stale") kind += " stale";
    const queue = this.#queueOf(this.#keyOf(kind, datacenter), endpoint.kind === "command" && !caller.isDns);
    if (caller.isOutOfOrder !== true) return queue.run(caller, weight, work);
    return this.#requireClient(caller).then(() => queue.run(caller, weight, work));
  }

  /**
   * Fails if the client of an out-of-order request has hung up. The end of a connection comes after its request, so it
   * shows only once the socket has been read again. That takes a few turns.
   */
  async #requireClient(caller: Caller): Promise<void> {
    const forget = caller.onHangUp?.(() => (caller.hasGivenUp = true));
    for (let turns = 0; turns < HANG_UP_TURNS && caller.hasGivenUp !== true; turns++) await this.#timers.sleep(0);
    forget?.();
    if (caller.hasGivenUp !== true) return;
    this.onShed("abandoned");
    throw abandoned();
  }

  /** Lets a client's further requests through, because they are steps of work that has begun. */
  bypass({ caller }: Origin): void {
    if (caller !== undefined) caller.isAdmitted = true;
  }

  /** Whether to drop a DNS query before any work is spent on it. It then counts as shed. */
  shedsLookup(datacenter: string): boolean {
    const queue = this.#queues.get(this.#keyOf("dns", datacenter));
    if (queue === undefined || (!queue.isBackedUp && queue.size < this.#lookupsMax)) return false;
    queue.shed("dns");
    return true;
  }

  stop(): void {
    for (const queue of this.#queues.values()) queue.stop();
  }

  #keyOf(kind: string, datacenter: string): string {
    return datacenter === "" || datacenter === this.#datacenter() ? kind : `${kind}@${datacenter}`;
  }

  #queueOf(key: string, holdsWrites: boolean): RequestQueue {
    const queues = this.#queues;
    let queue = queues.get(key);
    if (queue !== undefined) return queue;
    if (queues.size >= QUEUES_MAX) for (const [other, { size }] of queues) if (size === 0) queues.delete(other);
    queues.set(key, (queue = new RequestQueue(this.#timers, (reason) => this.onShed(reason), holdsWrites)));
    return queue;
  }
}

/** A blocking query costs nothing while it is open, and a cached read is shared with other clients. */
function mayWait({ endpoint, args, read }: AnyRequest): boolean {
  if (endpoint.kind === "query") return read.index === 0 && read.cache === undefined;
  return endpoint.kind === "command" && endpoint.isSheddable?.(args) === true;
}
