// Applications that increment, put, take and lock with the real client, and never repeat a call themselves.
import { ClientError, TimeoutError } from "../../../src/client/index.ts";
import { text } from "../../../src/util/bytes.ts";
import { AppProcess } from "../apps/process.ts";
import type { Reference } from "../check/reference.ts";
import { START_MS } from "../node-clock.ts";
import { between } from "../streams.ts";
import { Clients } from "../workload/clients.ts";
import type { World } from "../world.ts";
import { Front } from "./front.ts";
import { Holders, LOCK } from "./holders.ts";
import { BOXES, COUNTERS, Ledger, SUM } from "./ledger.ts";

const APPS = 3;
const CALLS_AT_ONCE = 3;
/** Keys change after so many calls, so that one unknown outcome excuses little. */
const CALLS_PER_KEY = 40;
/** The last is longer than the session's TTL. */
const HOLDS_MS = [100, 1000, 3000, 25_000];
/** The client's timeout, and a little for rounding. */
const CALL_MS_MAX = 20_100;

export interface App {
  readonly name: string;
  readonly process: AppProcess;
  /** How many calls in a row have succeeded. */
  streak: number;
}

export class Callers extends Clients {
  readonly name = "failover";
  readonly apps: App[] = [];
  readonly front: Front;
  readonly #world: World;
  readonly #ledger: Ledger;
  readonly #holders: Holders;
  readonly #stopped = new AbortController();
  #calls = 0;

  constructor(world: World, reference: Reference, callsPerSecond: number) {
    super(APPS * CALLS_AT_ONCE, (1000 * APPS * CALLS_AT_ONCE) / callsPerSecond);
    this.#world = world;
    this.front = new Front(world);
    this.#ledger = new Ledger(world, reference);
    this.#holders = new Holders(world, reference);
  }

  override start(): void {
    super.start(this.#world);
    for (let number = 1; number <= APPS; number++) {
      const name = `app${number}`;
      const process = new AppProcess(this.#world, this.front.uplink(name, number === APPS), name);
      process.epochMs = START_MS;
      const app = { name, process, streak: 0 };
      this.apps.push(app);
      this.run(() => this.#contend(app));
    }
  }

  override stop(): void {
    super.stop();
    this.#stopped.abort();
  }

  override finish(): void {
    if (2 * this.answered <= this.#calls) this.sim.fail("most calls succeed", `${this.answered} of ${this.#calls} did`);
  }

  protected override async turn(caller: number): Promise<void> {
    const app = this.apps[caller % APPS]!;
    if (app.process.isPaused) return;
    const { kv } = app.process.client;
    const number = ++this.#calls;
    const round = Math.floor(number / CALLS_PER_KEY);
    const counter = COUNTERS + round;
    const box = BOXES + round;
    const [effect, call] = this.pick<[string, () => Promise<unknown>]>([
      [`increment ${counter}`, async () => (await kv.increment(counter)).value],
      [`add ${number}`, async () => (await kv.increment(SUM, { by: number })).value],
      [`put ${number}`, () => kv.put(box, `${number}`)],
      [`take ${box}`, () => kv.take(box).then((entry) => entry && text(entry.Value))],
    ]);
    const startMs = this.sim.now;
    await this.#account(app, effect, call);
    const tookMs = this.sim.now - Math.max(startMs, app.process.resumedMs);
    if (tookMs > CALL_MS_MAX) this.sim.fail("a call ends by its timeout", `${app.name}: "${effect}" took ${tookMs} ms`);
  }

  /** `call` returns null if it found nothing to change. */
  async #account(app: App, effect: string, call: () => Promise<unknown>): Promise<void> {
    const world = this.#world;
    const account = this.#ledger.begin(effect);
    try {
      const result = await call();
      world.trace(`${app.name} ${effect}: ${String(result)}`);
      world.fire("call-succeeded");
      this.answered += 1;
      app.streak += 1;
      if (result === null) this.#ledger.undone(account);
      else this.#ledger.succeeded(account, String(result));
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      const outcome = error.mayHaveHappened ? "call-unknown" : "call-not-done";
      world.trace(`${app.name} ${effect}: ${outcome}: ${error.message}`);
      world.fire(outcome);
      app.streak = 0;
      if (!error.mayHaveHappened) this.#ledger.undone(account);
    }
  }

  async #contend(app: App): Promise<void> {
    const { client, clock } = app.process;
    const { signal } = this.#stopped;
    while (!signal.aborted) {
      const lock = await client.lock(LOCK, { signal, onError: () => {} });
      if (lock === null) return;
      const ended = this.#holders.acquired(app, lock);
      await clock.sleep(between(this.random, 0, this.pick(HOLDS_MS)), lock.lost);
      if (!signal.aborted) ended();
      await lock.release().catch((error: unknown) => {
        if (!(error instanceof ClientError || error instanceof TimeoutError)) throw error;
      });
      await clock.sleep(between(this.random, 0, 1000), signal);
    }
  }
}
