// A program that makes random calls while its agent goes through random moods, and the rules that its client must keep.
import { createClient, text } from "../../../src/client/index.ts";
import { Random } from "../../../src/util/random.ts";
import { InstantClock } from "./instant-clock.ts";
import { HOLD_MS, type Mood, MOODS, MoodyAgent } from "./moody-agent.ts";

const SILENCE_MS = 20_000;
const LOCK_TTL_MS = 15_000;
const REGISTRATION_TTL_MS = 6_000;

const KINDS = ["put", "get", "renew", "blocking", "far", "stale", "cached", "local", "replica"] as const;
type Kind = (typeof KINDS)[number];
/** An agent answers these without a leader. */
const LEADERLESS: readonly Kind[] = ["stale", "cached", "local", "replica"];
const WRITES: readonly Kind[] = ["put", "renew", "far", "local"];

interface Call {
  readonly kind: Kind;
  /** No other call has it. */
  readonly path: string;
  readonly calledAt: number;
  abortedAt?: number;
  endedAt?: number;
  error?: Error;
}

export interface Day {
  readonly agent: MoodyAgent;
  readonly calls: Call[];
  readonly moods: { mood: Mood; from: number; to: number }[];
  /** When locks were lost. */
  readonly losses: number[];
  readonly endsAt: number;
}

export async function randomDay(seed: number): Promise<Day> {
  const numbers = new Random(seed);
  const random = (): number => numbers.below(1_000_000) / 1_000_000;
  const pick = <T>(all: readonly T[]): T => all[Math.floor(random() * all.length)]!;
  const clock = new InstantClock(random);
  const agent = new MoodyAgent(clock);
  const client = createClient({ address: "agent.example", clock, fetch: agent.fetch });
  const calls: Call[] = [];

  const send = (kind: Kind, name: string, signal: AbortSignal | undefined): [string, Promise<unknown>] => {
    // A call with a signal would otherwise get five minutes.
    const options = { signal, silenceMs: SILENCE_MS };
    const key = `kv/${name}`;
    if (kind === "put") return [key, client.kv.put(name, "on", options)];
    if (kind === "far") return [key, client.kv.put(name, "on", { ...options, datacenter: "silent" })];
    if (kind === "renew") return [`session/renew/${name}`, client.session.renew(name, options)];
    if (kind === "local") return [`agent/service/deregister/${name}`, client.agent.deregisterService(name, options)];
    if (kind === "replica") return [key, client.kv.follow(name, text, { background: false }).ready()];
    const how = {
      get: {},
      blocking: { index: 1, wait: "5000ms" },
      stale: { consistency: "stale" },
      cached: { cached: true },
    };
    return [key, client.kv.get(name, { ...options, ...(how[kind] as object) })];
  };
  const make = (kind: Kind, deadlineMs: number): void => {
    const stop = deadlineMs && kind !== "replica" ? new AbortController() : undefined;
    const [path, result] = send(kind, `${kind}-${calls.length}`, stop?.signal);
    const call: Call = { kind, path, calledAt: clock.now() };
    calls.push(call);
    void result.catch((error) => (call.error = error)).then(() => (call.endedAt = clock.now()));
    if (!stop) return;
    void clock.sleep(deadlineMs).then(() => {
      if (call.endedAt === undefined) call.abortedAt = clock.now();
      stop.abort(new Error("too late"));
    });
  };

  const losses: number[] = [];
  const closing = new AbortController();
  const keepLock = async (key: string): Promise<void> => {
    const options = { sessionTtlMs: LOCK_TTL_MS, signal: closing.signal, onError() {} };
    for (let lock; (lock = await client.lock(key, options));) {
      await clock.sleep(3_600_000, lock.lost);
      if (closing.signal.aborted) return;
      losses.push(clock.now());
    }
  };
  for (let count = pick([1, 3, 20]); count; count--) void keepLock(`lock/${count}`);
  void client.register({ Name: "web", ID: "web" }, { ttlMs: REGISTRATION_TTL_MS, onError() {} });
  await clock.advance(1_000);

  const moods: Day["moods"] = [];
  for (let phase = 0; phase < 4; phase++) {
    const mood = random() < 0.25 ? "leaderless" : pick(MOODS);
    const from = clock.now();
    const to = from + pick([2_000, 10_000, 30_000, 60_000]);
    moods.push({ mood, from, to });
    agent.become(mood);
    const steady = [pick(KINDS), pick(KINDS), pick(LEADERLESS), "put", "put"] as const;
    const rate = pick([1, 3]);
    while (clock.now() < to) {
      if (random() < 0.015) {
        const kind = pick(KINDS);
        const deadlineMs = pick([0, 0, 0, 300, 5_000]);
        for (let count = pick([20, 60, 200]); count; count--) make(kind, deadlineMs);
      }
      for (let count = rate; count; count--) make(pick(steady), random() < 0.1 ? pick([1, 300, 5_000]) : 0);
      await clock.advance(200);
    }
  }
  const endsAt = clock.now() + 3 * SILENCE_MS;
  moods.push({ mood: "fast", from: clock.now(), to: endsAt });
  agent.become("fast");
  await clock.advance(3 * SILENCE_MS);
  closing.abort();
  void client.close();
  await clock.advance(1_000);
  return { agent, calls, moods, losses, endsAt };
}

const wasEver = ({ moods }: Day, among: Mood[], from: number, to: number): boolean =>
  moods.some((each) => among.includes(each.mood) && each.from <= to && each.to >= from);
const DEAF: Mood[] = ["full", "frozen", "restarting"];

/** Gives each call the later of its own start, and the last success of an earlier call while it was open. */
function* withProgress({ calls, endsAt }: Day): Generator<[Call, number, number]> {
  let successes: number[] = [];
  for (const call of calls) {
    const { calledAt, endedAt = endsAt, kind, error } = call;
    successes = successes.filter((at) => at > calledAt);
    yield [call, successes.reduce((last, at) => (at <= endedAt ? Math.max(last, at) : last), calledAt), endedAt];
    if (!error && kind !== "blocking") successes.push(endedAt);
  }
}

/** Each returns what broke it. The manual has the same four sentences. */
export const RULES = {
  *"every call ends in time"(day: Day) {
    for (const [{ path, kind, calledAt }, progressAt, endedAt] of withProgress(day)) {
      const waitMs = kind === "blocking" ? 5_400 : 0;
      if (endedAt - progressAt > 2 * SILENCE_MS + waitMs) yield `${path} took from ${calledAt} to ${endedAt}`;
      const isLeaderless = day.moods.some(
        ({ mood, from, to }) => mood === "leaderless" && from + SILENCE_MS <= calledAt && endedAt <= to,
      );
      if (isLeaderless && kind !== "far" && endedAt - progressAt > 2 * HOLD_MS + 1_000 + waitMs)
        yield `without a leader, ${path} took from ${calledAt} to ${endedAt}`;
    }
  },
  *"a call that the agent can answer does not wait long"(day: Day) {
    for (const [{ path, kind, calledAt, abortedAt, error }, progressAt, endedAt] of withProgress(day)) {
      if (!LEADERLESS.includes(kind) || wasEver(day, DEAF, calledAt - 2_000, endedAt)) continue;
      if (error && !abortedAt) yield `${path} failed at ${endedAt}: ${error.message}`;
      if (endedAt - progressAt > 2_000) yield `${path} took from ${calledAt} to ${endedAt}`;
    }
  },
  *"a write is sent once at most, and never after its error"({ calls, agent }: Day) {
    for (const { path, kind, endedAt, error } of calls) {
      if (!WRITES.includes(kind)) continue;
      const times = agent.received.get(path) ?? [];
      if (times.length > 1 || times[0]! > endedAt!)
        yield `${path} ended at ${endedAt}, and was sent at ${times.join()}`;
      if (times.length && error?.message.includes("not sent")) yield `${path} was sent, but says that it was not`;
      if (!times.length && !error) yield `${path} succeeded without being sent`;
    }
  },
  *"locks and registrations survive the other calls"(day: Day) {
    for (const at of day.losses)
      if (!wasEver(day, [...DEAF, "leaderless"], at - LOCK_TTL_MS, at)) yield `a lock was lost at ${at}`;
    let last = 0;
    for (const at of [...day.agent.heartbeats, day.endsAt]) {
      if (at - last > REGISTRATION_TTL_MS && !wasEver(day, DEAF, last, at)) yield `no heartbeat from ${last} to ${at}`;
      last = at;
    }
  },
};
