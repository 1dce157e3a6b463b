// A lane limits how many connections to the agent one kind of work may use, and queues the requests that wait for one.
// A request's place in it is a `Turn`.
//
// An outage may stop some requests and not others: without a leader, writes hang but stale reads work. So the lane
// keeps a separate line of requests for each answerer, which is the party that must answer, such as the leader or any
// server. A line has stalled if its running requests have had no answer for a while. The lane has no timer: waiting
// requests call `advance`.
import type { Received } from "../received.ts";
import { OVERTAKES_MAX } from "../retries-and-timeouts.ts";
import { type Answerer, AnswererLine, type Turn } from "./line.ts";
import { isQueueFull } from "./queue-limit.ts";

/**
 * Runs requests in the order in which they came, with two exceptions.
 *
 * Requests whose answerer has stalled get the lane's number of connections to themselves, and wait only for each other.
 * So a stale read passes the writes that wait for a leader.
 *
 * If callers give up waiting, the oldest have no time left for a reply, and that order would fail them all. So each one
 * who gives up lets the newest overtake (adaptive LIFO).
 */
export class RequestLane {
  readonly #lines = new Map<Answerer, AnswererLine>();
  #joined = 0;
  /** How many of those who wait must not be overtaken. */
  #inOrder = 0;
  /** How many may overtake, and how many have done so in a row. */
  #allowed = 0;
  #overtakes = 0;
  readonly #size: () => number;
  readonly #leaseMs: number;
  readonly #now: () => number;

  /** @param leaseMs a request that takes longer no longer counts, so that dead connections cannot block the lane */
  constructor(size: () => number, leaseMs: number, now: () => number) {
    this.#size = size;
    this.#leaseMs = leaseMs;
    this.#now = now;
  }

  get isEmpty(): boolean {
    return !this.#sum((line) => line.running.size);
  }

  get waiting(): number {
    return this.#sum((line) => line.waiting);
  }

  /** Whether no other line has a request running. */
  isOnly(line: AnswererLine): boolean {
    return line.running.size === this.#sum((each) => each.running.size);
  }

  /** The caller must `leave` later. @throws Error if the queue is full */
  join(answerer: Answerer = "leader", keepsOrder = false): Turn {
    this.advance();
    const { waiting } = this;
    if (isQueueFull(waiting))
      throw new Error(`${waiting} calls wait for this agent already, so this one was not sent: make fewer at once`);
    let line = this.#lines.get(answerer);
    if (!line) this.#lines.set(answerer, (line = new AnswererLine()));
    const turn: Turn = { line, number: this.#joined++, keepsOrder, queued: false, hasWaited: false };
    const nowMs = this.#now();
    if (this.#hasRoom(line, nowMs)) line.start(turn, nowMs);
    else {
      line.enqueue(turn);
      if (keepsOrder) this.#inOrder++;
    }
    return turn;
  }

  leave(turn: Turn, hasGivenUp = false): void {
    if (hasGivenUp && turn.hasWaited) this.#allowed = Math.min(this.#allowed + 1, this.#size());
    if (turn.queued) this.#dequeue(turn);
    turn.line.running.delete(turn);
    this.advance();
  }

  /** Gives the free connections to those who wait. */
  advance(): void {
    const nowMs = this.#now();
    for (const line of this.#lines.values()) line.forgetRunningSince(nowMs - this.#leaseMs);
    for (let turn; (turn = this.#next(nowMs));) {
      turn.line.start(turn, nowMs);
      this.#dequeue(turn);
    }
    if (!this.waiting) this.#allowed = 0;
    for (const line of this.#lines.values()) line.noteIfIdle();
  }

  /**
   * When the queue last moved for this waiting request: the time of the lane's last answer, or of its own line's if
   * that has stalled. The caller uses it to tell a long queue from an outage.
   */
  advancedAt({ line }: Turn): number {
    if (line.isStalled(this.#now())) return line.answeredAt;
    return Math.max(...Array.from(this.#lines.values(), ({ answeredAt }) => answeredAt));
  }

  /**
   * Passes one request's refusal, such as "no leader", to all who wait in its line, in place of their turn. It does so
   * only if the line has stalled, and no later request has had an answer.
   */
  turnAway(refused: Turn, refusal: Received): void {
    const { line } = refused;
    if (!line.isStalled(this.#now()) || line.isOvertaken(refused)) return;
    for (let turn; (turn = line.oldest);) {
      turn.refusal = refusal;
      this.#dequeue(turn);
    }
  }

  #hasRoom(line: AnswererLine, nowMs: number): boolean {
    const used = line.isStalled(nowMs)
      ? line.running.size
      : this.#sum((each) => (each.isStalled(nowMs) ? 0 : each.running.size));
    return used < this.#size();
  }

  #next(nowMs: number): Turn | undefined {
    let oldest: Turn | undefined;
    let newest: Turn | undefined;
    for (const line of this.#lines.values()) {
      if (!line.oldest || !line.newest || !this.#hasRoom(line, nowMs)) continue;
      if (!oldest || line.oldest.number < oldest.number) oldest = line.oldest;
      if (!newest || line.newest.number > newest.number) newest = line.newest;
    }
    if (!oldest) return;
    if (this.#allowed && !this.#inOrder && this.#overtakes++ < OVERTAKES_MAX) {
      this.#allowed--;
      return newest;
    }
    this.#overtakes = 0;
    return oldest;
  }

  #dequeue(turn: Turn): void {
    if (turn.keepsOrder) this.#inOrder--;
    turn.line.dequeue(turn);
  }

  #sum(count: (line: AnswererLine) => number): number {
    let sum = 0;
    for (const line of this.#lines.values()) sum += count(line);
    return sum;
  }
}
