// A model of an agent that is in turn fast, distant, full, frozen, leaderless and restarting. It logs what it is sent.
import type { Clock } from "../../../src/client/index.ts";

export const MOODS = ["fast", "distant", "full", "frozen", "leaderless", "restarting"] as const;
export type Mood = (typeof MOODS)[number];

/** How long an agent looks for a leader. */
export const HOLD_MS = 7_000;
const FULL = "Your IP is issuing too many concurrent connections, please rate limit your calls\n";

type Answer = [status: number, body?: unknown];

export class MoodyAgent {
  mood: Mood = "fast";
  /** When each path was read from a connection. A full agent reads nothing. */
  readonly received = new Map<string, number[]>();
  /** When the heartbeats of registrations were recorded. */
  readonly heartbeats: number[] = [];
  readonly #holders = new Map<string, string>();
  readonly #clock: Clock;
  #moodEnds = new AbortController();
  #restarts = 0;
  #sessions = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  become(mood: Mood): void {
    this.mood = mood;
    if (mood === "restarting") this.#restarts++;
    const ended = this.#moodEnds;
    this.#moodEnds = new AbortController();
    ended.abort(0);
  }

  readonly fetch = async (given: string, { method, signal }: RequestInit): Promise<Response> => {
    const url = new URL(given);
    const path = url.pathname.slice("/v1/".length);
    if (this.mood === "restarting") throw new TypeError("fetch failed", { cause: new Error("connect ECONNREFUSED") });
    const isFull = this.mood === "full" && this.#clock.random() < 0.9;
    if (!isFull) this.received.set(path, [...(this.received.get(path) ?? []), this.#clock.now()]);
    const restarts = this.#restarts;
    /** Waits while the condition holds. An abort or a restart breaks the connection. */
    const wait = async (mostMs: number, condition = () => true): Promise<void> => {
      for (const endsAt = this.#clock.now() + mostMs; condition() && this.#clock.now() < endsAt;) {
        await this.#clock.sleep(endsAt - this.#clock.now(), AbortSignal.any([signal!, this.#moodEnds.signal]));
        signal!.throwIfAborted();
        if (restarts !== this.#restarts) throw new TypeError("fetch failed", { cause: new Error("read ECONNRESET") });
      }
    };
    await wait(this.mood === "distant" ? 150 : 2);
    if (isFull) return reply([429, FULL]);
    const { searchParams: query } = url;
    const needsLeader = !/^(agent|watch|batch)/.test(path) && !query.has("stale") && !query.has("cached");
    if (query.get("dc") === "silent") await wait(3_600_000);
    if (Number(query.get("index"))) await wait(Number.parseInt(query.get("wait") ?? "300000", 10));
    if (needsLeader) await wait(HOLD_MS, () => this.mood === "leaderless");
    await wait(3_600_000, () => this.mood === "frozen");
    if (needsLeader && this.mood === "leaderless") return reply([500, "No cluster leader"]);
    return reply(this.#answer(method!, path, query));
  };

  #answer(method: string, path: string, query: URLSearchParams): Answer {
    if (/^(watch|batch)/.test(path)) return [404, "Invalid URL path"];
    if (path === "session/create") return [200, { ID: `session-${++this.#sessions}` }];
    if (path.startsWith("session/renew/")) return [200, [{ ID: path.slice("session/renew/".length) }]];
    if (path.startsWith("agent/check/update/")) this.heartbeats.push(this.#clock.now());
    if (path.startsWith("agent/")) return [200, method === "GET" ? [] : undefined];
    if (method === "GET") {
      const entry = { Key: path.slice("kv/".length), Value: btoa("on"), Flags: 0, ModifyIndex: 1 };
      if (!path.startsWith("kv/lock/")) return [200, [entry]];
      const Session = this.#holders.get(path);
      return Session ? [200, [{ ...entry, Flags: Number(0x2ddccbc058a50c18n), Session }]] : [404];
    }
    if (query.has("acquire")) this.#holders.set(path, query.get("acquire")!);
    if (query.has("release")) this.#holders.delete(path);
    return [200, true];
  }
}

const headers = new Headers({ "X-Consul-Index": "1", "X-Consul-KnownLeader": "true" });

/** A real `Response` would take most of the test's time. */
function reply([status, body = ""]: Answer): Response {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  return { status, ok: status === 200, headers, text: async () => text } as Response;
}
