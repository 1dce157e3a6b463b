// Takes one request through its process's budget: it waits for its turn, and for an agent that is full.
import { backoffMs, type Sleep, TimeoutError } from "../clock.ts";
import { LEASE_MS, POLL_MIN_MS, REREAD_EACH_MS, SILENCE_MS } from "../retries-and-timeouts.ts";
import type { Budget, LaneName } from "./budget.ts";
import type { Lane, Turn } from "./lane.ts";

/** A response, with its body unless that is a stream. */
export interface Received {
  response: Response;
  text: string | undefined;
}

/** Sends the request once. */
type Attempt = (url: string) => Promise<Received>;

/** How one request waits. */
export interface Queueing {
  readonly budget: Budget;
  readonly lane: LaneName;
  /** See `Budget.lane`. */
  readonly apart: string;
  /** The program's own size for each lane. */
  readonly size: number | undefined;
  readonly silenceMs: number;
  readonly sleep: Sleep;
  readonly isRepeatable: boolean;
}

/** Whether Proconsul or Consul has refused the connection, before it read the request. */
export const isFull = ({ response, text }: Received): boolean =>
  response.status === 429 && !!text?.startsWith("Your IP is issuing too many");

/** One request's turns. */
export class QueuedRequest {
  readonly #how: Queueing;
  readonly #turns = new Map<Turn, Lane>();
  #isOver = false;

  constructor(how: Queueing) {
    this.#how = how;
  }

  /** @param waitMs how long the agent may hold it, if it is a blocking query */
  send(url: string, waitMs: number, attempt: Attempt): Promise<Received> {
    return waitMs ? this.#block(url, waitMs, attempt) : this.#call(this.#how.lane, url, attempt);
  }

  /** Gives up its turns, even if `fetch` ignores an abort. */
  end(): void {
    this.#isOver = true;
    for (const [turn, lane] of this.#turns) lane.leave(turn);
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
    if (lane.waiting.size && name !== "calls") budget.progress++;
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
      await sleep(Math.min(leftMs(), Math.max(POLL_MIN_MS, lane.waiting.size * REREAD_EACH_MS)), turn.queued.signal);
      const polled = turn.queued && (await this.#call("polls", withWait(url, 0), attempt));
      if (polled && (!leftMs() || hasChanged(url, polled))) reply = polled;
      else if (polled?.text === undefined) polled?.response.body?.cancel().catch(() => {});
      url = withWait(url, leftMs());
    }
    reply ??= await this.#insist(url, attempt);
    this.#leave(lane, turn, reply);
    return reply;
  }

  /** Other processes may have filled the agent. The request keeps its turn while it pauses, which relieves the agent. */
  async #insist(url: string, attempt: Attempt): Promise<Received> {
    const { silenceMs, sleep, isRepeatable } = this.#how;
    for (let refusals = 0, pausedMs = 0; ; refusals++) {
      const reply = await attempt(url);
      if (!isFull(reply) || !isRepeatable) return reply;
      const pauseMs = backoffMs(Math.min(refusals - 1, 2));
      if ((pausedMs += pauseMs) > Math.min(silenceMs, SILENCE_MS)) return reply;
      await sleep(pauseMs);
    }
  }

  #join(name: LaneName): [Lane, Turn] {
    if (this.#isOver) throw new Error("the request has ended");
    const { budget, apart, size } = this.#how;
    const lane = budget.lane(name, apart, size);
    const turn = lane.join();
    this.#turns.set(turn, lane);
    return [lane, turn];
  }

  #leave(lane: Lane, turn: Turn, { response }: Received): void {
    this.#turns.delete(turn);
    // Node's `fetch` frees a connection one turn of the event loop after its reply. The next request would open another.
    if (lane.waiting.size && response.url && setImmediate) setImmediate(() => lane.leave(turn));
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
