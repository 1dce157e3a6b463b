// A server starts from its last snapshot, or from nothing, and does not know how much of its log is committed. Its
// store answers nobody until it holds every write that was acknowledged before the start. A read index from the leader
// says how far that is.
import type { Timer, Timers } from "../../host/timers.ts";
import { ChangeSignal } from "../../rpc/servers/change-signal.ts";

/** The pause before the leader is asked again. */
const ASK_AGAIN_MS = 100;

/** What `CatchUp` needs from the server. */
export interface CatchUpHost {
  readonly timers: Timers;
  readonly server: {
    readonly leading: boolean;
    readonly leader: string | null;
    readonly appliedIndex: number;
    readonly state: { readonly lastIndex: number };
  };
  /** Fetches a read index from the leader, which arrives through `aim`. */
  ask(): Promise<unknown>;
}

/** Whether a server has caught up with a leader once since its start. */
export class CatchUp {
  readonly #host: CatchUpHost;
  readonly #done: ChangeSignal;
  #isDone = false;
  /** The log index to apply. Infinity until a leader has named one. */
  #logIndex = Infinity;
  /** The highest store index that this server has passed on from the leader. */
  #servedIndex = 0;
  #isAsking = false;
  #isStopped = false;
  #timer: Timer | null = null;

  constructor(host: CatchUpHost) {
    this.#host = host;
    this.#done = new ChangeSignal(host.timers);
  }

  /** Once true, it stays true. */
  get isDone(): boolean {
    if (!this.#isDone) this.check();
    return this.#isDone;
  }

  /** Resolves once the server has caught up, or after `timeoutMs`. */
  until(timeoutMs: number): Promise<void> {
    return this.isDone ? Promise.resolve() : this.#done.untilChange(timeoutMs);
  }

  /** Calls `listener` when the server has caught up. */
  onDone(listener: () => void): void {
    this.#done.onChange(() => {
      if (this.#isDone) listener();
    });
  }

  /** Takes a read index. Any one will do, since all were asked for after the start. */
  aim(logIndex: number): void {
    this.#logIndex = Math.min(this.#logIndex, logIndex);
    this.check();
  }

  /** A stale read got the leader's answer of this index, so later ones must not show less. */
  served(index: number): void {
    this.#servedIndex = Math.max(this.#servedIndex, index);
  }

  /** Called when an entry is applied, and when this server starts to lead. */
  check(): void {
    if (this.#isDone) return;
    const { leading, appliedIndex, state } = this.#host.server;
    this.#isDone = leading || (appliedIndex >= this.#logIndex && state.lastIndex >= this.#servedIndex);
    if (this.#isDone) this.#done.tell();
  }

  /** Asks the leader without waiting for a read, because it may be gone when the first read comes. */
  start(): void {
    const { server, timers, ask } = this.#host;
    timers.cancel(this.#timer);
    if (this.#isStopped || this.#isAsking || this.#logIndex < Infinity || server.leader === null || this.isDone) return;
    this.#isAsking = true;
    const again = (): void => {
      this.#isAsking = false;
      if (!this.#isStopped && !this.#isDone && this.#logIndex === Infinity)
        this.#timer = timers.after(ASK_AGAIN_MS, () => this.start());
    };
    ask().then(again, again);
  }

  stop(): void {
    this.#isStopped = true;
    this.#host.timers.cancel(this.#timer);
    this.#done.tell();
  }
}
