// Plays Cloudflare's part for one object on a virtual clock: it makes instances, rings the alarm and lets them sleep.
// The SQLite and the WebSockets are real, and belong to the object in which the stage runs.
import type { ObjectState } from "../../../runtimes/cloudflare/object-state.ts";
import type { ExportedObject, ObjectClass } from "../../../runtimes/cloudflare/worker/lazy-object.ts";
import type { Environment } from "../../../runtimes/cloudflare/worker-variables.ts";
import type { Account } from "./account.ts";
import { Connections } from "./connections.ts";
import { meteredState, replacing } from "./metered-state.ts";
import { type Clock, deliver, type Network, type Scope } from "./scope.ts";

/** What an object lives in. */
export interface Surroundings {
  readonly state: ObjectState;
  readonly environment: Environment;
  readonly account: Account;
  readonly time: Clock;
  readonly network: Network;
  /** An object that has been idle for this long loses its memory. Cloudflare's figure is ten seconds. */
  readonly sleepsAfterMs: number;
}

interface Instance {
  readonly object: ExportedObject;
  readonly scope: Scope;
  /** The functions that cancel its timers. */
  readonly timers: Set<() => void>;
  events: number;
  isGone: boolean;
}

/** One object, through all its instances. */
export class StagedObject {
  instances = 0;
  /** The time that Cloudflare bills: while an event, a timer or a call keeps the object from sleeping. */
  awakeMs = 0;
  readonly #Class: ObjectClass;
  readonly #around: Surroundings;
  #instance: Instance | null = null;
  #alarm: { at: number; cancel(): void } | null = null;
  #alarms: Promise<void> = Promise.resolve();
  #last = { atMs: 0, isBusy: false, busyUntilMs: 0 };

  constructor(Class: ObjectClass, around: Surroundings) {
    this.#Class = Class;
    this.#around = around;
  }

  /** Delivers an event, to a new instance if the last one has gone to sleep. `kind` says how it is billed. */
  async send<T>(
    kind: Parameters<Account["admit"]>[0] | null,
    handle: (object: ExportedObject) => T,
  ): Promise<Awaited<T>> {
    const { account, time, sleepsAfterMs } = this.#around;
    if (kind !== null) account.admit(kind);
    this.look();
    if (!this.#last.isBusy && time.now() - this.#last.busyUntilMs >= sleepsAfterMs) this.evict();
    const instance = (this.#instance ??= this.#make());
    instance.events += 1;
    try {
      return await deliver(instance.scope, () => handle(instance.object));
    } finally {
      instance.events -= 1;
    }
  }

  /** Notes whether the object is busy. Call it before and after the time moves. */
  look(): void {
    const atMs = this.#around.time.now();
    const instance = this.#instance;
    const last = this.#last;
    const isBusy =
      instance !== null && (instance.events + instance.timers.size > 0 || instance.scope.connections.isBusy);
    if (last.isBusy) this.awakeMs += atMs - last.atMs;
    this.#last = { atMs, isBusy, busyUntilMs: last.isBusy ? atMs : last.busyUntilMs };
  }

  /** Ends the instance at once, whatever it is doing. */
  evict(): void {
    if (this.#instance === null) return;
    this.#instance.isGone = true;
    for (const cancel of this.#instance.timers) cancel();
    this.#instance = null;
  }

  #make(): Instance {
    const { state, environment, account, time, network } = this.#around;
    const timers = new Set<() => void>();
    const after: Clock["after"] = (delayMs, fire) => {
      if (instance.isGone) return () => {};
      const cancel = (): void => {
        timers.delete(cancel);
        stop();
      };
      const stop = time.after(delayMs, () => {
        cancel();
        fire();
      });
      timers.add(cancel);
      return cancel;
    };
    const scope = {
      clock: { now: () => time.now(), after, thaw() {} },
      connections: new Connections(account),
      network,
    };
    const alive = <T>(use: () => T): T => {
      if (instance.isGone) throw new Error("This instance has been evicted.");
      return use();
    };
    const { sql } = state.storage;
    const storage = replacing(state.storage, {
      sql: replacing(sql, { exec: (...given) => alive(() => sql.exec(...given)) }),
      getAlarm: async () => this.#alarm?.at ?? null,
      setAlarm: async (at) => alive(() => this.#setAlarm(at)),
      deleteAlarm: async () => alive(() => this.#setAlarm(null)),
    });
    const own = meteredState(replacing(state, { storage, abort: () => this.evict() }), account);
    const object = deliver(scope, () => new this.#Class(own, environment));
    const instance: Instance = { object, scope, timers, events: 0, isGone: false };
    this.instances += 1;
    return instance;
  }

  #setAlarm(at: number | null): void {
    const { time } = this.#around;
    this.#alarm?.cancel();
    const ring = async (): Promise<void> => {
      if (this.#alarm !== alarm) return;
      this.#alarm = null;
      await this.send("alarm", (object) => object.alarm?.({ scheduledTime: at! })).catch((error) =>
        console.log(`alarm failed: ${error}`),
      );
    };
    // An alarm waits until the handler of the last one has ended.
    const due = (): void => void (this.#alarms = this.#alarms.then(ring));
    const alarm = at === null ? null : { at, cancel: time.after(Math.max(0, at - time.now()), due) };
    this.#alarm = alarm;
  }
}
