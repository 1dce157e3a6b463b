// Contenders for a lock, a lead and a semaphore with `takeoverMs`. Their clocks drift, they are paused and cut off, and
// an operator destroys their sessions. No more of them may believe that they hold than there are places.
import { ClientError, type Lock, TimeoutError } from "../../../src/client/index.ts";
import { acquireSemaphore } from "../../../src/client/locks/semaphore.ts";
import type { Random } from "../../../src/util/random.ts";
import { AppProcess } from "../apps/process.ts";
import type { Reference } from "../check/reference.ts";
import { START_MS } from "../node-clock.ts";
import type { Demand } from "../simulate.ts";
import { between, chance, pick } from "../streams.ts";
import type { Workload } from "../types.ts";
import type { World } from "../world.ts";
import type { Front } from "./front.ts";

const PLACES = { lock: 1, lead: 1, semaphore: 2 };
type Kind = keyof typeof PLACES;
const KINDS = Object.keys(PLACES) as Kind[];
/** With the 2% by which a server's clock may be fast, the slowest is just within the margin. */
const RATES = [0.92, 0.92, 1, 1.08];
const TAKEOVERS_MS = [2000, 5000, 5000, 15_000];
const HOLD_MS = 20_000;
const TROUBLE_EVERY_MS = 4000;
const RECOVER_MS = 120_000;

interface Holder {
  readonly name: string;
  readonly process: AppProcess;
  readonly kind: Kind;
  readonly session: string;
  readonly lost: AbortSignal;
  /** Whether `lost` has called its listeners. */
  hasHeard: boolean;
}

export class ShortLocks implements Workload {
  readonly name = "short locks";
  readonly #world: World;
  readonly #front: Front;
  readonly #random: Random;
  readonly #holders = new Set<Holder>();
  readonly #stopped = new AbortController();
  /** What nobody has got since the faults ended. */
  #missing = new Set<Kind>();
  #isCalm = false;
  #contending = 0;

  readonly recovery: Demand = {
    checker: "short locks are taken again",
    withinMs: RECOVER_MS,
    begin: () => {
      this.#isCalm = true;
      this.#missing = new Set(KINDS);
    },
    problem: () => (this.#missing.size === 0 ? null : `nobody gets the ${[...this.#missing].join(" or ")}`),
  };

  constructor(world: World, front: Front, reference: Reference) {
    this.#world = world;
    this.#front = front;
    this.#random = world.random("short locks");
    reference.onCommitted(({ command }) => void (command?.type === "session.expire" && world.fire("short-expired")));
  }

  start(): void {
    for (const [at, rate] of RATES.entries()) {
      const name = `short${at + 1}`;
      const process = new AppProcess(this.#world, this.#front.uplink(name, at === 0), name);
      Object.assign(process, { rate, epochMs: START_MS });
      for (const kind of KINDS) {
        this.#contending += 1;
        this.#contend(name, process, kind)
          .catch((error: unknown) => this.#world.found("the client outlasts outages", `${name}: ${String(error)}`))
          .finally(() => (this.#contending -= 1));
      }
    }
    this.#trouble();
  }

  stop(): void {
    this.#stopped.abort();
  }

  settled(): boolean {
    return this.#contending === 0;
  }

  finish(): void {}

  async #contend(name: string, process: AppProcess, kind: Kind): Promise<void> {
    const { client, clock } = process;
    const { signal } = this.#stopped;
    const key = `short/${kind}`;
    const work = async ({ session, lost }: Pick<Lock, "session" | "lost">): Promise<void> => {
      const holder = { name, process, kind, session, lost, hasHeard: lost.aborted };
      lost.addEventListener("abort", () => (holder.hasHeard = true));
      this.#acquired(holder);
      await clock.sleep(between(this.#random, 0, HOLD_MS), lost);
      this.#world.trace(`${name} ${holder.hasHeard ? "has lost" : "gives up"} the short ${kind}`);
      this.#holders.delete(holder);
    };
    while (!signal.aborted) {
      const options = { signal, onError: () => {}, takeoverMs: pick(this.#random, TAKEOVERS_MS) };
      if (kind === "lead") await client.lead(key, ({ session, signal: lost }) => work({ session, lost }), options);
      else {
        const bound = { ...options, ...clock, nodeChecks: chance(this.#random, 0.3) ? ["serfHealth"] : [] };
        const lock = await (kind === "lock"
          ? client.lock(key, bound)
          : acquireSemaphore(client, key, PLACES[kind], bound));
        if (lock === null) return;
        await work(lock);
        await lock.release().catch((error: unknown) => {
          if (!(error instanceof ClientError || error instanceof TimeoutError)) throw error;
        });
      }
      await clock.sleep(between(this.#random, 0, 1000), signal);
    }
  }

  #acquired(holder: Holder): void {
    const world = this.#world;
    const { name, kind, session } = holder;
    world.trace(`${name} has the short ${kind} with ${session}`);
    world.fire(`short-${kind}`);
    this.#missing.delete(kind);
    this.#holders.add(holder);
    const believers = [...this.#holders].filter((each) => each.kind === kind && this.#believes(each));
    if (believers.length > PLACES[kind])
      world.found(
        "a short lock has one holder",
        `${believers.map((each) => each.name).join(" and ")} have the ${kind}`,
      );
  }

  /** A running holder must have been told. A paused one must see it as soon as it looks. */
  #believes({ process, hasHeard, lost }: Holder): boolean {
    return !hasHeard && (!(process.isPaused || process.resumedMs === this.#world.now) || !lost.aborted);
  }

  /** Pauses a holder or cuts it off, and may destroy its session meanwhile. */
  #trouble(): void {
    const world = this.#world;
    const random = this.#random;
    if (this.#isCalm || this.#stopped.signal.aborted) return;
    world.after(between(random, 0, 2 * TROUBLE_EVERY_MS), () => this.#trouble());
    if (this.#holders.size === 0) return;
    const { name, process, session } = pick(random, [...this.#holders]);
    const how = pick(random, ["pause", "refuse", "silent"] as const);
    world.trace(`${name} meets trouble: ${how}`);
    world.after(between(random, 100, 8000), how === "pause" ? process.pause() : process.cut(how));
    if (!chance(random, 0.3)) return;
    world.fire("short-destroyed");
    pick(random, world.nodes)
      .request("PUT", `/v1/session/destroy/${session}`)
      .catch(() => {});
  }
}
