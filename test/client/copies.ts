// Several copies of a program at one real agent, on one virtual clock. Each copy has its own link, which can fail.
import type { TestContext } from "node:test";
import { type Client, createClient } from "../../src/client/index.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions } from "../support/agent.ts";
import { FakeClock } from "./fake-clock.ts";

const STEP_MS = 250;

export interface Copy {
  readonly client: Client;
  /** "METHOD /path", oldest first. */
  readonly requests: string[];
  /** "refuse" and "silent" also end the requests in flight. With "lose-reply", the agent still gets the request. */
  link(state: "up" | "refuse" | "silent" | "lose-reply" | number, only?: RegExp): void;
}

export interface Copies {
  readonly agent: TestAgent;
  readonly clock: FakeClock;
  copy(): Copy;
  advance(ms: number): Promise<void>;
  /** Lets time pass until the condition holds, and returns how long that took. */
  until(condition: () => unknown, mostMs: number): Promise<number>;
  /** Lets time pass until the promise settles. */
  whilst<T>(promise: Promise<T>, mostMs?: number): Promise<T>;
}

/** @param options `asConsul` removes the parameter that only Proconsul knows */
export async function copies(t: TestContext, options: TestAgentOptions & { asConsul?: boolean } = {}): Promise<Copies> {
  const agent = await startTestAgent(options);
  t.after(() => agent.stop());
  const clock = new FakeClock();
  const advance = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= STEP_MS) {
      await agent.advance(Math.min(left, STEP_MS));
      await clock.advance(Math.min(left, STEP_MS));
    }
    await agent.settle();
  };
  const until: Copies["until"] = async (condition, mostMs) => {
    const since = clock.now();
    for (await advance(0); !(await condition()); await advance(STEP_MS))
      if (clock.now() - since > mostMs) throw new Error(`not within ${mostMs} ms: ${String(condition)}`);
    return clock.now() - since;
  };
  const copy = (): Copy => {
    const requests: string[] = [];
    const inFlight = new Set<() => void>();
    let state: Parameters<Copy["link"]>[0] = "up";
    let pattern = /./;
    const fetch = (given: string, init: RequestInit): Promise<Response> =>
      new Promise((resolve, reject) => {
        const url = new URL(given);
        if (options.asConsul) url.searchParams.delete("if-notes");
        const line = `${init.method} ${decodeURIComponent(url.pathname)}`;
        requests.push(line);
        const now = (): typeof state => (pattern.test(line) ? state : "up");
        const refuse = (): void => reject(new TypeError("fetch failed"));
        let isDead = false;
        const broken = (): void => {
          if (now() === "refuse") refuse();
          isDead ||= now() === "silent";
        };
        init.signal?.addEventListener("abort", () => reject(init.signal?.reason as Error));
        const at = now();
        if (typeof at === "number") return resolve(new Response("from a proxy", { status: at }));
        if (at === "refuse" || at === "silent") return broken();
        inFlight.add(broken);
        void agent.running.fetch(new Request(url, init), "127.0.0.1").then((response) => {
          inFlight.delete(broken);
          if (at === "lose-reply") refuse();
          else if (!isDead) resolve(response);
        }, reject);
      });
    return {
      client: createClient({ fetch, clock }),
      requests,
      link(next, only = /./) {
        state = next;
        pattern = only;
        for (const broken of inFlight) broken();
      },
    };
  };
  return {
    agent,
    clock,
    copy,
    advance,
    until,
    async whilst(promise, mostMs = 60_000) {
      let isSettled = false;
      const settled = (): boolean => (isSettled = true);
      promise.then(settled, settled);
      await until(() => isSettled, mostMs);
      return promise;
    },
  };
}

/** Options that keep expected failures off the console. */
export const quiet = { onError: (): void => {} };
