// The programs that use a datacenter during the rehearsal. Each talks only to the agent on its own machine, with that
// agent's default token, and knows nothing of the migration.
import { setTimeout as sleep } from "node:timers/promises";
import { eventually, pace } from "../../../support/eventually.ts";
import type { Ask } from "./sample.ts";

/** Between two requests of one client. A measured pause in writes includes it. */
const PAUSE_MS = 200;
const WATCHED = "/v1/kv/watched/";

export class Clients {
  /** The broken promises that were seen so far. */
  readonly faults: Set<string> = new Set();
  readonly counts = { failedRequests: 0, lockTurns: 0 };
  /** The keys whose only write was acknowledged. */
  readonly acknowledged: string[] = [];
  /** For each writer, when its writes were acknowledged. */
  readonly #acknowledgedMs: number[][] = [];
  /** The session that must hold each lock until the end. */
  readonly #locks = new Map<string, string>();
  readonly #loops: Promise<void>[] = [];
  #inside: string | null = null;
  #watched = "";
  #isOver = false;

  #repeat(step: () => Promise<void>, pauseMs = PAUSE_MS): void {
    const loop = async (): Promise<void> => {
      while (!this.#isOver) {
        await step().catch(() => this.counts.failedRequests++);
        await pace(pauseMs);
      }
    };
    this.#loops.push(loop());
  }

  /** Writes one new key after another. */
  write(name: string, ask: Ask): void {
    const times = [performance.now()];
    this.#acknowledgedMs.push(times);
    let sent = 0;
    this.#repeat(async () => {
      const key = `ledger/${name}/${sent++}`;
      if ((await ask("PUT", `/v1/kv/${key}`, key, "")) !== true) return;
      this.acknowledged.push(key);
      times.push(performance.now());
    });
  }

  /** Follows a folder with blocking queries. */
  watch(base: string): void {
    let index = "1";
    const loop = async (): Promise<void> => {
      const response = await fetch(`${base}${WATCHED}?recurse&wait=10m&index=${index}`);
      const body = await response.text();
      if (response.ok) this.#watched = atob(JSON.parse(body)[0].Value);
      index = response.headers.get("X-Consul-Index") ?? index;
    };
    this.#repeat(loop);
  }

  /** Holds one lock for good, renews its session, and takes turns with the others at a second lock. */
  async lock(name: string, ask: Ask, session: object = {}): Promise<void> {
    const put = (path: string, body: object | string = name) => ask("PUT", `/v1/${path}`, body, "");
    const { ID } = await put("session/create", { TTL: "30s", ...session });
    await put(`kv/leader/${name}?acquire=${ID}`);
    this.#locks.set(`leader/${name}`, ID);
    this.#repeat(() => put(`session/renew/${ID}`), 2000);
    // After a release with an unknown outcome, that release may still take effect. So the next turn proves nothing.
    let isSure = true;
    this.#repeat(async () => {
      if (!(await put(`kv/turns?acquire=${ID}`))) return;
      const wasSure = isSure;
      if (wasSure) await this.#takeTurn(name);
      isSure = false;
      if (!(await put(`kv/turns?release=${ID}`)) && wasSure) this.faults.add(`${name} lost a lock during its turn`);
      isSure = true;
    }, 3 * PAUSE_MS);
  }

  async #takeTurn(name: string): Promise<void> {
    if (this.#inside !== null) this.faults.add(`${name} and ${this.#inside} held one lock at the same time`);
    this.#inside = name;
    await sleep(PAUSE_MS);
    this.#inside = null;
    this.counts.lockTurns++;
  }

  /** Waits until every writer writes again. Returns the longest that one went without an acknowledgement since then. */
  async longestPauseMs(sinceMs: number): Promise<number> {
    const nowMs = performance.now();
    const allWrite = () => this.#acknowledgedMs.every((times) => (times.at(-3) ?? 0) > nowMs);
    await eventually("every machine writes", allWrite);
    let longest = 0;
    for (const times of this.#acknowledgedMs)
      for (let at = times.length - 1; at > 0 && times[at]! > sinceMs; at--)
        longest = Math.max(longest, times[at]! - times[at - 1]!);
    return longest;
  }

  /** Checks the acknowledged writes and the locks on the side that `ask` reaches, and that the watch still wakes. */
  async verify(ask: Ask): Promise<void> {
    const insist = (method: string, path: string, body?: string) =>
      eventually(`${method} ${path} succeeds`, () => ask(method, path, body).catch(() => null));
    const expected = [...this.acknowledged];
    const found = new Set(await insist("GET", "/v1/kv/ledger/?keys&consistent"));
    for (const key of expected) if (!found.has(key)) this.faults.add(`the acknowledged write of ${key} is lost`);
    const locks: { Key: string; Session?: string }[] = await insist("GET", "/v1/kv/leader/?recurse&consistent");
    for (const [key, session] of this.#locks)
      if (locks.find(({ Key }) => Key === key)?.Session !== session) this.faults.add(`the lock ${key} is lost`);
    const value = String(performance.now());
    await insist("PUT", `${WATCHED}key`, value);
    await eventually("the watch sees a change", () => this.#watched === value);
  }

  async stop(ask: Ask): Promise<void> {
    this.#isOver = true;
    await ask("PUT", `${WATCHED}key`, "over");
    await Promise.all(this.#loops);
  }
}
