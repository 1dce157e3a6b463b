// Gives checks their turns at an object's six connections. Cloudflare would queue a seventh call silently, and a
// healthy check would time out in that queue.
// https://developers.cloudflare.com/workers/platform/limits/#simultaneous-open-connections
import type { CheckAttempt, CheckQueue } from "../../../src/check/check-queue.ts";
import type { HttpProbe, TcpProbe } from "../../../src/platform.ts";
import { type CallAllowance, isOverAllowance } from "../call-allowance.ts";
import { httpProbe, openSocket } from "./probes.ts";

const CONNECTIONS = 6;
/** One connection is left for alerts and other calls. */
const CHECKS_MAX = 5;
/** One more is left for the checks that answer. */
const SLOW_MAX = 4;

interface Probes {
  http: HttpProbe;
  tcp: TcpProbe;
}

interface Turn {
  isSlow: boolean;
  readonly signal: AbortSignal;
  readonly attempt: CheckAttempt<Probes, AbortSignal, { isSlow: boolean; status?: string }>;
  end(outcome: { isSlow: boolean } | null): void;
  fail(error: unknown): void;
}

interface Run {
  readonly turn: Turn;
  /** Aborting it sends the turn back to the queue. */
  readonly cut: AbortController;
  hasSocket: boolean;
}

/** The checks of one object that run or wait. */
export class CheckTurns implements CheckQueue<Probes, AbortSignal> {
  readonly #allowance: CallAllowance;
  readonly #changed: () => void;
  readonly #open: typeof openSocket;
  readonly #waiting = { quick: [] as Turn[], slow: [] as Turn[] };
  readonly #runs = new Set<Run>();
  /**
   * Sockets whose check has given up, by address. A closed socket holds its connection until the attempt to connect
   * ends (https://github.com/cloudflare/workerd/issues/2060). So the next run waits for that one, and opens no other.
   */
  readonly #abandoned = new Map<string, Promise<void>>();
  #others = 0;
  #interrupted: () => void = () => {};

  /** @param changed called when checks have started, ended or begun to wait. */
  constructor(allowance: CallAllowance, changed: () => void, open: typeof openSocket = openSocket) {
    this.#allowance = allowance;
    this.#changed = changed;
    this.#open = open;
  }

  get isWaiting(): boolean {
    return this.#waiting.quick.length + this.#waiting.slow.length > 0;
  }

  get isBusy(): boolean {
    return this.#runs.size > 0 || this.isWaiting;
  }

  run<T extends { isSlow: boolean }>(
    isSlow: boolean,
    signal: AbortSignal,
    attempt: CheckAttempt<Probes, AbortSignal, T>,
  ): Promise<T | null> {
    return new Promise((end, fail) => {
      const turn: Turn = { isSlow, signal, attempt, end: end as Turn["end"], fail };
      signal.addEventListener("abort", () => this.#drop(turn), { once: true });
      this.#queueOf(turn).push(turn);
      this.advance();
    });
  }

  onInterrupted(listener: () => void): void {
    this.#interrupted = listener;
  }

  /** The alarm ends. */
  interrupt(): void {
    if (this.isBusy) this.#interrupted();
  }

  /** Makes a call that is no check. If all connections are taken, a check gives up its own and runs again later. */
  async ahead<T>(call: () => Promise<T>): Promise<T> {
    this.#others += 1;
    const runs = [...this.#runs].filter(({ cut }) => !cut.signal.aborted);
    if (this.#others + runs.length + this.#abandoned.size > CONNECTIONS) {
      const requests = runs.filter(({ hasSocket }) => !hasSocket);
      (requests.findLast(({ turn }) => turn.isSlow) ?? requests.at(-1))?.cut.abort();
    }
    try {
      return await call();
    } finally {
      this.#others -= 1;
      this.advance();
    }
  }

  /** Starts the checks for which there is room. */
  advance(): void {
    for (let turn = this.#next(); turn !== undefined; turn = this.#next()) void this.#start(turn);
    this.#changed();
  }

  #next(): Turn | undefined {
    const held = this.#runs.size + this.#abandoned.size;
    // One check runs whatever the other calls hold, since blocking queries to other datacenters may never end.
    const isFull = held >= CHECKS_MAX || (held + this.#others >= CONNECTIONS && this.#runs.size > 0);
    if (isFull || !this.isWaiting || !this.#allowance.hasRoom) return undefined;
    const { quick, slow } = this.#waiting;
    const slowHeld = [...this.#runs].filter(({ turn }) => turn.isSlow).length + this.#abandoned.size;
    // A slow check gets one connection even while quick ones wait. Otherwise its service might never recover.
    if (slow.length > 0 && slowHeld === 0 && held > 0) return slow.shift();
    return quick.shift() ?? (slowHeld < SLOW_MAX ? slow.shift() : undefined);
  }

  async #start(turn: Turn): Promise<void> {
    const isCrowded = this.#runs.size + this.#abandoned.size + this.#others >= CONNECTIONS;
    const run: Run = { turn, cut: new AbortController(), hasSocket: false };
    this.#runs.add(run);
    const spend = <T>(call: () => Promise<T>): Promise<T> =>
      this.#allowance.spend(call).catch((error: unknown) => {
        if (isOverAllowance(error)) run.cut.abort();
        throw error;
      });
    const connect = (host: string, port: number, signal: AbortSignal): Promise<void> => {
      const address = `${host} ${port}`;
      run.hasSocket = true;
      const opened = this.#abandoned.get(address) ?? spend(() => this.#open(host, port, signal));
      const abandon = (): void => this.#abandon(address, opened);
      signal.addEventListener("abort", abandon, { once: true });
      return opened.finally(() => signal.removeEventListener("abort", abandon));
    };
    try {
      const outcome = await turn.attempt(
        {
          http: httpProbe((request) => spend(() => fetch(request))),
          tcp: { connect: (host, port, _timeoutMs, _tls, signal = run.cut.signal) => connect(host, port, signal) },
        },
        run.cut.signal,
      );
      if (turn.signal.aborted) turn.end(null);
      else if (run.cut.signal.aborted) this.#queueOf(turn).unshift(turn);
      // A failure may have spent its time in Cloudflare's queue.
      else if (isCrowded && outcome.isSlow && outcome.status === "critical")
        this.#waiting.slow.push(Object.assign(turn, { isSlow: true }));
      else turn.end(outcome);
    } catch (error) {
      turn.fail(error);
    }
    this.#runs.delete(run);
    this.advance();
  }

  #abandon(address: string, opened: Promise<void>): void {
    if (this.#abandoned.has(address)) return;
    this.#abandoned.set(address, opened);
    const ended = (): void => {
      this.#abandoned.delete(address);
      this.advance();
    };
    opened.then(ended, ended);
  }

  #drop(turn: Turn): void {
    for (const run of this.#runs) if (run.turn === turn) return run.cut.abort();
    const queue = this.#queueOf(turn);
    const at = queue.indexOf(turn);
    if (at >= 0) queue.splice(at, 1);
    turn.end(null);
    this.#changed();
  }

  #queueOf({ isSlow }: Turn): Turn[] {
    return isSlow ? this.#waiting.slow : this.#waiting.quick;
  }
}
