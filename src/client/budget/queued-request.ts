// Takes one request through its process's budget: it waits for its turn, and for an agent that is full.
import { backoffMs, type Sleep, TimeoutError } from "../clock.ts";
import { CLOSING_MS, LEASE_MS, POLL_MIN_MS, REREAD_EACH_MS, SILENCE_MS } from "../retries-and-timeouts.ts";
import { isFull, type Received } from "../transport.ts";
import type { ConnectionBudget, LaneName } from "./budget.ts";
import type { RequestLane, Turn } from "./lane.ts";

/** Sends the request once. */
type Attempt = (url: string) => Promise<Received>;

/** How one request waits. */
export interface Queueing {
  readonly budget: ConnectionBudget;
  readonly lane: LaneName;
  /** See `ConnectionBudget.lane`. */
  readonly apart: string;
  /** The program's own size for each lane. */
  readonly size: number | undefined;
  readonly silenceMs: number;
  readonly sleep: Sleep;
  readonly isRepeatable: boolean;
}

/** One request's turns. */
export class QueuedRequest {
  readonly #how: Queueing;
  readonly #turns = new Map<Turn, RequestLane>();
  #isOver = false;

  constructor(how: Queueing) {
    this.#how = how;
  }

  /** @param waitMs how long the agent may hold it, if it is a blocking query */
  send(url: string, waitMs: number, attempt: Attempt): Promise<Received> {
    return waitMs ? this.#block(url, waitMs, attempt) : this.#call(this.#how.lane, url, attempt);
  }

  /** Gives up its turns, even if `fetch` ignores an abort. */
  end(isAborted: boolean): void {
    this.#isOver = true;
    for (const [turn, lane] of this.#turns) {
      const leave = (): void => lane.leave(turn, isAborted);
      // Deadlines that began together end together. Each request would open a connection just before its own abort.
      if (isAborted && !turn.queued && lane.waiting) void this.#how.sleep(CLOSING_MS).then(leave);
      else leave();
    }
  }

  async #call(name: LaneName, url: string, attempt: Attempt): Promise<Received> {
    const { budget, silenceMs, sleep } = this.#how;
    const [lane, turn] = this.#join(name);
    const since = budget.now();
    const leftMs = (): number => Math.max(since, lane.answeredAt) + silenceMs - budget.now();
    while (turn.queued) {
      await sleep(Math.min(LEASE_MS / 2, leftMs()), turn.queued.signal);
      if (leftMs() <= 0)
        throw new TimeoutError(`no answer within ${silenceMs} ms (silenceMs) to earlier calls, so it was not sent`);
      lane.advance();
    }
    const reply = await this.#insist(url, attempt);
    if (!isFull(reply)) lane.answeredAt = budget.now();
    if (lane.waiting && name !== "calls") budget.progress++;
    this.#leave(lane, turn, reply);
    return reply;
  }

  /** Its turn may be minutes away. It polls meanwhile, so that it sees a change and ends on time. */
  async #block(url: string, waitMs: number, attempt: Attempt): Promise<Received> {
    const { budget, sleep } = this.#how;
    const [lane, turn] = this.#join("blocking");
    const endsAt = budget.now() + waitMs;
    const leftMs = (): number => Math.max(0, endsAt - budget.now());
    let reply: Received | undefined;
    while (turn.queued && !reply) {
      await sleep(Math.min(leftMs(), Math.max(POLL_MIN_MS, lane.waiting * REREAD_EACH_MS)), turn.queued.signal);
      const polled = turn.queued && (await this.#call("polls", withWait(url, 0), attempt));
      if (polled && (!leftMs() || hasChanged(url, polled))) reply = polled;
      else if (polled?.text === undefined) polled?.response.body?.cancel().catch(() => {});
      url = withWait(url, leftMs());
    }
    reply ??= await this.#insist(url, attempt);
    this.#leave(lane, turn, reply);
    return reply;
  }

  /** Other processes may have filled the agent. The request keeps its turn while it pauses, to relieve it. */
  async #insist(url: string, attempt: Attempt): Promise<Received> {
    const { budget, silenceMs, sleep, isRepeatable } = this.#how;
    for (let refusals = 0, pausedMs = 0; ; refusals++) {
      const sentAt = budget.now();
      const reply = await attempt(url);
      budget.noteReply(budget.now() - sentAt, isFull(reply));
      if (!isFull(reply) || !isRepeatable) return reply;
      const pauseMs = backoffMs(Math.min(refusals - 1, 2));
      if ((pausedMs += pauseMs) > Math.min(silenceMs, SILENCE_MS)) return reply;
      await sleep(pauseMs);
    }
  }

  #join(name: LaneName): [RequestLane, Turn] {
    if (this.#isOver) throw new Error("the request has ended");
    const { budget, apart, size } = this.#how;
    const lane = budget.lane(name, apart, size);
    const turn = lane.join();
    this.#turns.set(turn, lane);
    return [lane, turn];
  }

  #leave(lane: RequestLane, turn: Turn, { response }: Received): void {
    this.#turns.delete(turn);
    // Node's `fetch` frees a connection one turn of the event loop after its reply. Until then it opens another.
    if (lane.waiting && response.url && setImmediate) setImmediate(() => lane.leave(turn));
    else lane.leave(turn);
  }
}

/** Read now, because a program's tests may replace it later. */
const { setImmediate } = globalThis as { setImmediate?: (task: () => void) => void };

/** A wait of 0 would mean the agent's default. */
const withWait = (url: string, ms: number): string =>
  `${url.replace(/([?&])wait=[^&]*&?/, "$1").replace(/&$/, "")}&wait=${Math.ceil(ms) || 1}ms`;

function hasChanged(url: string, { response: { headers } }: Received): boolean {
  const asked = new URLSearchParams(url.split("?")[1]);
  const hash = asked.get("hash");
  return hash ? hash !== headers.get("X-Consul-ContentHash") : asked.get("index") !== headers.get("X-Consul-Index");
}
