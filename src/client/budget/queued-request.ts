// Sends one request within the process's limit on connections to its agent (budget.ts). The request waits for its turn
// in a lane, which is the queue for one kind of work. It is also repeated while the agent is full, which means that it
// refuses further connections from this machine with 429.
import { backoffMs, type Sleep, startTimer, TimeoutError, timerSleep } from "../clock.ts";
import { type Attempt, isFull, type Queued, type Received } from "../received.ts";
import { isOutage, lacksLeader } from "../outage.ts";
import {
  CLOSING_MS,
  LEASE_MS,
  LOOKS_PER_MS,
  POLL_MIN_MS,
  REREAD_EACH_MS,
  SILENCE_MS,
  STALL_MS,
} from "../retries-and-timeouts.ts";
import type { ConnectionBudget, LaneName } from "./budget.ts";
import type { RequestLane } from "./lane.ts";
import type { Answerer, Turn } from "./line.ts";

/** How one request waits. */
export interface Queueing {
  readonly budget: ConnectionBudget;
  readonly lane: LaneName;
  /** Requests that differ in this get separate lanes, such as those for different datacenters. */
  readonly apart: string;
  /** The program's own size for each lane. */
  readonly size: number | undefined;
  readonly answerer: Answerer;
  /** Whether later requests must not overtake it. */
  readonly keepsOrder: boolean;
  /** It may go on to the primary datacenter, so its "no leader" says nothing about the calls behind it. */
  readonly isForPrimary: boolean;
  readonly silenceMs: number;
  /** Undefined for real time. */
  readonly sleep: Sleep | undefined;
  readonly random: (() => number) | undefined;
  readonly isRepeatable: boolean;
  /** The error statuses that are normal answers to this request. */
  readonly outcomes: readonly number[] | undefined;
}

/** A turn, and the lane in which it was taken. */
type Place = readonly [RequestLane, Turn];

/** One request's turns. */
export class QueuedRequest implements Queued {
  readonly #how: Queueing;
  /** The turns that the request holds. Usually one, but a blocking query has a second while it polls. */
  #places: readonly Place[] = [];
  #isOver = false;

  constructor(how: Queueing) {
    this.#how = how;
  }

  send(url: string, waitMs: number, attempt: Attempt): Promise<Received> {
    return waitMs ? this.#block(url, waitMs, attempt) : this.#call(this.#how.lane, url, attempt);
  }

  end(isAborted: boolean): void {
    this.#isOver = true;
    for (const [lane, turn] of this.#places) {
      const leave = (): void => lane.leave(turn, isAborted);
      // Calls that began together time out together. If an aborted one freed its turn at once, each that waits would
      // open a connection just before its own abort. So the turn is freed a little later.
      if (isAborted && !turn.queued && lane.waiting) startTimer(this.#how.sleep, CLOSING_MS, leave);
      else leave();
    }
  }

  async #call(name: LaneName, url: string, attempt: Attempt): Promise<Received> {
    const { budget, silenceMs, answerer, keepsOrder } = this.#how;
    const [lane, turn] = this.#join(name, answerer, keepsOrder);
    let silentMs = 0;
    while (turn.queued) {
      // It counts its own timers and not the clock, so a program that stalls loses one timer's worth at most.
      const ms = Math.min(lookAfterMs(lane, turn), silenceMs / 2, silenceMs - silentMs);
      const since = budget.now();
      await this.#pause(turn, ms);
      const advancedAt = lane.advancedAt(turn);
      if (advancedAt > since) silentMs = 0;
      silentMs += Math.min(ms, Math.ceil(budget.now() - Math.max(since, advancedAt)));
      if (silentMs >= silenceMs && !turn.refusal)
        throw new TimeoutError(`no answer within ${silenceMs} ms (silenceMs) to earlier calls, so it was not sent`);
      lane.advance();
    }
    const reply = turn.refusal ?? (await this.#insist(url, attempt, silentMs));
    if (!turn.refusal) this.#learn(name, lane, turn, reply);
    this.#leave(lane, turn, reply);
    return reply;
  }

  /** Tells those who wait what this reply means for them. */
  #learn(name: LaneName, lane: RequestLane, turn: Turn, reply: Received): void {
    const { budget, outcomes, isForPrimary } = this.#how;
    const { status } = reply.response;
    const isAnswer = outcomes?.includes(status) ? !isFull(reply) : !isOutage({ status, body: reply.text });
    if (isAnswer) {
      turn.line.answered(turn, budget.now());
      if (lane.waiting && name !== "calls") budget.progress++;
    } else if (!isForPrimary && lacksLeader(reply.text)) lane.turnAway(turn, { ...reply, isBorrowed: true });
  }

  /**
   * Sends a blocking query. Others hold their connections for long, so its turn may be minutes away. It polls
   * meanwhile, so that it sees a change and ends on time.
   */
  async #block(url: string, waitMs: number, attempt: Attempt): Promise<Received> {
    const { budget } = this.#how;
    // Blocking queries are meant to go unanswered for long, so their silence is no sign of an outage. They need not be
    // kept apart by who answers them, and all share one line.
    const [lane, turn] = this.#join("blocking", "leader", false);
    const endsAt = budget.now() + waitMs;
    const leftMs = (): number => Math.max(0, endsAt - budget.now());
    let reply: Received | undefined;
    while (turn.queued && !reply) {
      await this.#pause(turn, Math.min(leftMs(), Math.max(POLL_MIN_MS, lane.waiting * REREAD_EACH_MS)));
      const polled = turn.queued ? await this.#call("polls", withWait(url, 0), attempt) : undefined;
      if (polled && (!leftMs() || hasChanged(url, polled))) reply = polled;
      else if (polled?.text === undefined) polled?.response.body?.cancel().catch(() => {});
      url = withWait(url, leftMs());
    }
    reply ??= await this.#insist(url, attempt, 0);
    this.#leave(lane, turn, reply);
    return reply;
  }

  /**
   * Sends the request, and repeats it while the agent refuses it with 429 because other processes have used up its
   * connections. The request keeps its turn during the pauses, which relieves the agent.
   * @param pausedMs how long it has waited in vain already
   */
  async #insist(url: string, attempt: Attempt, pausedMs: number): Promise<Received> {
    const { budget, silenceMs, sleep = timerSleep, random, isRepeatable } = this.#how;
    for (let refusals = 0; ; refusals++) {
      const sentAt = budget.now();
      const reply = await attempt(url);
      budget.noteReply(budget.now() - sentAt, isFull(reply));
      if (!isFull(reply) || !isRepeatable) return reply;
      const pauseMs = backoffMs(Math.min(refusals - 1, 2), random);
      if ((pausedMs += pauseMs) > Math.min(silenceMs, SILENCE_MS)) return reply;
      await sleep(pauseMs);
    }
  }

  /** Ends early if the turn leaves the queue. It needs far less memory than a sleep with a signal. */
  #pause(turn: Turn, ms: number): Promise<void> {
    return new Promise((resolve) => {
      const stopTimer = startTimer(this.#how.sleep, ms, resolve);
      turn.wake = () => {
        stopTimer();
        resolve();
      };
    });
  }

  #join(name: LaneName, answerer: Answerer, keepsOrder: boolean): Place {
    if (this.#isOver) throw new Error("the request has ended");
    const { budget, apart, size } = this.#how;
    const lane = budget.lane(name, apart, size);
    const place = [lane, lane.join(answerer, keepsOrder)] as const;
    this.#places = this.#places.concat([place]);
    return place;
  }

  #leave(lane: RequestLane, turn: Turn, { response }: Received): void {
    this.#places = this.#places.filter((place) => place[1] !== turn);
    // Node's `fetch` frees a connection one turn of the event loop after its reply. Until then it opens another.
    if (lane.waiting && response.url && setImmediate) setImmediate(() => lane.leave(turn));
    else lane.leave(turn);
  }
}

/** Read when the module loads, because a program's tests may replace it with a fake later. */
const { setImmediate } = globalThis as { setImmediate?: (task: () => void) => void };

/**
 * How soon a waiting request looks at its lane again. Behind requests of another line, it must notice when they stall.
 * Otherwise only their leases can end.
 */
function lookAfterMs(lane: RequestLane, { line }: Turn): number {
  return lane.isOnly(line) ? LEASE_MS / 2 : Math.min(LEASE_MS / 2, Math.max(STALL_MS / 4, line.waiting / LOOKS_PER_MS));
}

/** Replaces the wait of a blocking query. A wait of 0 would mean the agent's default. */
export const withWait = (url: string, ms: number): string =>
  `${url.replace(/([?&])wait=[^&]*&?/, "$1").replace(/&$/, "")}&wait=${Math.ceil(ms) || 1}ms`;

function hasChanged(url: string, { response: { headers } }: Received): boolean {
  const asked = new URLSearchParams(url.split("?")[1]);
  const hash = asked.get("hash");
  return hash ? hash !== headers.get("X-Consul-ContentHash") : asked.get("index") !== headers.get("X-Consul-Index");
}
