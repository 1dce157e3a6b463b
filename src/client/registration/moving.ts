// A registration that moves between the agents of a client with several `addresses`.
//
// Heartbeats cannot tell when to move. An agent that is leaving or cut off still takes them, while the catalog drops
// its services. So the agent is asked whether it is ready, more often than gossip can declare it dead.
import { type Sleep, within } from "../clock.ts";
import { isOutage } from "../outage.ts";
import { ANSWER_MS, HEDGE_MS } from "../retries-and-timeouts.ts";
import type { ClientError, Transport } from "../transport.ts";
import type { CheckStatus } from "../types.ts";
import { addressOf, type RegisteredService, type RegistrationTarget } from "./place.ts";
import { type AgentTransport, isReady, SharedQuestions } from "./readiness.ts";

const shared = new WeakMap<Transport, SharedQuestions>();

/** One of the client's addresses, and the instance's registration at that agent, which is called its copy. */
export interface MovingPlace {
  readonly address: string;
  readonly agent: AgentTransport;
  readonly copy: RegistrationTarget;
  mayHaveCopy?: boolean;
}

/** What a `MovingTarget` needs. */
export interface MovingOptions {
  /** The registrations of one transport share the requests that ask an agent whether it is ready. */
  readonly transport: Transport;
  readonly places: readonly MovingPlace[];
  readonly service: RegisteredService;
  readonly ttlMs: number;
  readonly now: () => number;
  readonly sleep: Sleep;
  /** If false, nothing may run on after a heartbeat. */
  readonly background: boolean;
}

/** Keeps the instance at one agent, its home, until another one is ready and that one is not. */
export class MovingTarget implements RegistrationTarget {
  readonly #options: MovingOptions;
  readonly #places: readonly MovingPlace[];
  /** The pause between asking whether an agent is ready, and how long it may be silent before the next is asked too. */
  readonly #silenceMs: number;
  #home: MovingPlace;
  /** Who took the last heartbeat. */
  #reportedTo: MovingPlace | undefined;
  /** Ends the removals that run in the background. */
  #removals = new AbortController();

  /** @throws TypeError without `Address` */
  constructor(options: MovingOptions) {
    const { places, service, ttlMs } = options;
    if (!service.Address)
      throw new TypeError(
        "register() with several addresses needs the service's Address, because its agent may change",
      );
    this.#options = options;
    this.#silenceMs = Math.min(HEDGE_MS, ttlMs / 6);
    this.#places = places;
    // A process that restarts must come to the same agent, to replace its predecessor.
    this.#home = this.#places[hashOf(service.ID ?? addressOf(service)) % places.length]!;
  }

  get id(): string {
    return this.#home.copy.id;
  }

  async report(status: CheckStatus, output: string, signal: AbortSignal): Promise<void> {
    const failed = new Set<MovingPlace>();
    for (;;) {
      // In the background, `pause` has just asked.
      if (this.#home !== this.#reportedTo || !this.#options.background) await this.#choose(signal, failed);
      const home = this.#home;
      if (home !== this.#reportedTo) this.#removals.abort();
      home.mayHaveCopy = true;
      try {
        await this.#untilMoved(signal, (inner) => home.copy.report(status, output, inner), failed);
      } catch (error) {
        if (signal.aborted || !isOutage(error) || (error as ClientError).status === 429) throw error;
        const next = this.#fromHome(failed.add(home))[0];
        if (!next) throw error;
        this.#home = next;
      }
      if (home !== this.#home) continue;
      // An old copy stays for one more heartbeat, in which the new one reaches the catalog.
      if (home !== this.#reportedTo) return void (this.#reportedTo = home);
      if (this.#options.background) void this.#removeOldCopies(ANSWER_MS);
      else await this.#removeOldCopies(this.#silenceMs);
      return;
    }
  }

  async pause(ms: number, signal: AbortSignal): Promise<void> {
    await this.#untilMoved(signal, (inner) => this.#options.sleep(ms, inner)).catch(() => {});
  }

  async leave(signal: AbortSignal): Promise<unknown> {
    // A process that shuts down must not wait long for a silent agent, least of all one that it has given up.
    const leaving = within(this.#options.sleep, ANSWER_MS, signal, this.#home.copy.leave);
    return Promise.allSettled([leaving, this.#removeOldCopies(this.#silenceMs)]);
  }

  /** Runs a task until it ends or the home changes. */
  #untilMoved(
    signal: AbortSignal,
    task: (signal: AbortSignal) => Promise<unknown>,
    except?: Set<MovingPlace>,
  ): Promise<unknown> {
    const home = this.#home;
    const watch = async (inner: AbortSignal): Promise<void> => {
      while (home === this.#home) {
        await this.#options.sleep(this.#silenceMs, inner);
        await this.#choose(inner, except);
      }
    };
    return this.#scoped(signal, (inner) => Promise.race([task(inner), watch(inner)]));
  }

  /** Makes the first agent that is ready the home. The present one has a head start, and stays if none is ready. */
  #choose(signal: AbortSignal, except?: Set<MovingPlace>): Promise<void> {
    return this.#scoped(signal, async (inner) => {
      let found!: (place: MovingPlace) => void;
      const first = new Promise<MovingPlace>((resolve) => (found = resolve));
      for (const place of this.#fromHome(except)) {
        const asking = this.#isReady(place, inner).then((ready) => void (ready && found(place)));
        const ready = await Promise.race([first, asking, this.#options.sleep(this.#silenceMs, inner)]);
        inner.throwIfAborted();
        if (ready) return void (this.#home = ready);
      }
    });
  }

  #isReady({ address, agent }: MovingPlace, signal: AbortSignal): Promise<boolean> {
    const { transport, background, now } = this.#options;
    // Without background work this may be a Worker, whose requests cannot wait for each other's.
    if (!background) return isReady(agent, signal);
    if (!shared.has(transport)) shared.set(transport, new SharedQuestions());
    return shared.get(transport)!.isReady(address, agent, now(), this.#silenceMs, signal);
  }

  #fromHome(except?: Set<MovingPlace>): MovingPlace[] {
    const at = this.#places.indexOf(this.#home);
    return [...this.#places.slice(at), ...this.#places.slice(0, at)].filter((place) => !except?.has(place));
  }

  /** Aborts whatever a task leaves running. */
  #scoped<T>(signal: AbortSignal, task: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const over = new AbortController();
    return within(this.#options.sleep, Infinity, signal, () => task(over.signal)).finally(() => over.abort());
  }

  /** An agent that restarts brings its copy back, so this is tried until the agent answers. It never rejects. */
  #removeOldCopies(limitMs: number): Promise<unknown> {
    this.#removals.abort();
    const { signal } = (this.#removals = new AbortController());
    const remove = async (place: MovingPlace): Promise<void> => {
      const isLeft = await within(this.#options.sleep, limitMs, signal, place.copy.leave).then(() => false, isOutage);
      if (!signal.aborted) place.mayHaveCopy = isLeft;
    };
    const isOld = (place: MovingPlace): unknown => place !== this.#home && place.mayHaveCopy;
    return Promise.all(this.#places.filter(isOld).map(remove));
  }
}

const hashOf = (text: string): number => text.split("").reduce((sum, char) => (sum * 31 + char.charCodeAt(0)) >>> 0, 0);
