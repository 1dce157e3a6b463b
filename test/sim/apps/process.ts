// A process of an application, as the real client sees it: a `fetch` and a clock. It can crash, pause and be cut off.
import { type Client, type Clock, createClient } from "../../../src/client/index.ts";
import type { Sim, SimReply } from "../types.ts";

// Node loads this class on its first use, with globals that a simulation forbids.
void new Headers();

/** If rounding ended a sleep slightly early, it would be repeated endlessly. */
const ROUNDING_MS = 0.001;

/** How a process reaches its agents. */
export interface Uplink {
  /** Absent if it has one agent. */
  readonly addresses?: string[];
  request(method: string, target: string, body: string | undefined, address: string): Promise<SimReply>;
}

export class AppProcess {
  readonly client: Client;
  readonly clock: Clock;
  /** When the last request was sent that created or renewed each session, of those that succeeded. */
  readonly renewedMs: Map<string, number> = new Map();
  isDead = false;
  /** When it last continued after a pause. */
  resumedMs = -1;
  /** What its wall clock shows at the start of the run. */
  epochMs = 0;
  /** How fast its clocks run. Set it before the process does anything. */
  rate = 1;
  readonly #sim: Sim;
  readonly #uplink: Uplink;
  readonly #cuts: ("refuse" | "silent")[] = [];
  readonly #inFlight = new Set<() => void>();
  #pauses = 0;
  readonly #held: (() => void)[] = [];

  constructor(sim: Sim, uplink: Uplink, name: string) {
    this.#sim = sim;
    this.#uplink = uplink;
    const random = sim.random(`process ${name}`);
    this.clock = {
      now: () => sim.now * this.rate,
      wall: () => this.epochMs + sim.now * this.rate,
      random: () => random.float(),
      sleep: (ms, signal) =>
        new Promise((resolve) => {
          if (signal?.aborted) return resolve();
          const done = (): void => {
            cancel();
            signal?.removeEventListener("abort", done);
            resolve();
          };
          const cancel = sim.after(this.rate === 1 ? ms : ms / this.rate + ROUNDING_MS, () => this.#run(done));
          signal?.addEventListener("abort", done);
        }),
    };
    const { addresses } = uplink;
    this.client = createClient({ addresses, fetch: (url, init) => this.#fetch(url, init), clock: this.clock });
  }

  get isPaused(): boolean {
    return this.#pauses > 0;
  }

  /** Stops its timers and replies until the returned function is called. */
  pause(): () => void {
    this.#pauses += 1;
    return () => {
      if (--this.#pauses > 0) return;
      this.resumedMs = this.#sim.now;
      for (const then of this.#held.splice(0)) this.#sim.after(0, () => this.#run(then));
    };
  }

  /** Breaks its open requests and new ones, until the returned function is called. */
  cut(how: "refuse" | "silent"): () => void {
    this.#cuts.push(how);
    for (const broken of this.#inFlight) broken();
    return () => void this.#cuts.splice(this.#cuts.indexOf(how), 1);
  }

  #run(then: () => void): void {
    if (this.isPaused) this.#held.push(then);
    else if (!this.isDead) then();
  }

  #fetch(url: string, { method = "GET", body, signal }: RequestInit): Promise<Response> {
    const target = url.slice(url.indexOf("/v1/"));
    const sentMs = this.#sim.now;
    return new Promise((resolve, reject) => {
      const end = (then: () => void): void => void (this.#inFlight.delete(broken) && this.#run(then));
      const broken = (): void => end(() => this.#cuts.includes("refuse") && reject(new TypeError("fetch failed")));
      if (signal?.aborted) return reject(signal.reason as Error);
      signal?.addEventListener("abort", () => {
        this.#inFlight.delete(broken);
        reject(signal.reason as Error);
      });
      this.#inFlight.add(broken);
      if (this.#cuts.length > 0 || this.isDead) return broken();
      const text = body instanceof Uint8Array ? new TextDecoder().decode(body) : ((body ?? undefined) as string);
      this.#uplink.request(method, target, text, url.slice(0, -target.length)).then(
        (reply) =>
          end(() => {
            if (!signal?.aborted) this.#note(target, reply, sentMs);
            resolve(responseOf(reply));
          }),
        (error: Error) => end(() => reject(error)),
      );
    });
  }

  #note(target: string, { status, body }: SimReply, sentMs: number): void {
    if (status !== 200 || !/^\/v1\/(once\/)?session\/(create|renew)/.test(target)) return;
    const [{ ID }] = [JSON.parse(body)].flat();
    this.renewedMs.set(ID, sentMs);
  }
}

/** A real `Response` reads its body in tasks that the simulator does not control. */
function responseOf({ status, headers, body }: SimReply): Response {
  return { status, ok: status < 300, headers: new Headers([...headers]), text: async () => body } as Response;
}
