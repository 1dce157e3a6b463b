// The visitors of one app. They come at a fixed rate, whether or not earlier ones have been answered.
import { get } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { eventually } from "../../test/support/eventually.ts";
import { runtimeCommand, RUNTIMES } from "../../test/support/process.ts";
import { logs, startProgram } from "./programs.ts";

/** Reads from a server that survives. */
export interface Store {
  count(key: string): Promise<number>;
  holder(key: string): Promise<string | undefined>;
}

/** An app, and its way to the servers. */
export interface Route {
  readonly name: string;
  readonly runtime: string;
  /** For its client. */
  readonly options: object;
  readonly store: Store;
  readonly caFile?: string;
  readonly balancerPid?: number;
}

export interface Outcome {
  readonly route: string;
  readonly wasExposed: boolean;
  readonly calls: number;
  readonly errors: number;
  readonly locksLost: number;
  readonly slowestMs: number;
  /** How far the counter is above the number of successful increments, and how far below. */
  readonly surplus: number;
  readonly missing: number;
}

const LOGGED_MS = 500;

let nextPort = 9000;

export class Load {
  readonly route: Route;
  readonly pid: number;
  readonly #port = nextPort++;
  readonly #counter = `counter-${this.#port}`;
  /** The first holder of each lock that the app believes it has. */
  readonly #held = new Map<string, string | undefined>();
  readonly #calls: Promise<{ error: string; ms: number }>[] = [];
  #locks = 0;
  #increments = 0;
  #log = "";
  #timer: NodeJS.Timeout | undefined;

  /** Starts the app, and waits until it listens. */
  static async open(route: Route): Promise<Load> {
    const load = new Load(route);
    await eventually(`${route.name} listens`, () =>
      load.#visit("/").then(
        () => true,
        () => false,
      ),
    );
    return load;
  }

  private constructor(route: Route) {
    const { name, runtime, options, caFile } = (this.route = route);
    const words = [join(import.meta.dirname, "serve.ts"), runtime, String(this.#port), JSON.stringify(options)];
    const env = { NODE_EXTRA_CA_CERTS: caFile, DENO_CERT: caFile };
    this.pid = startProgram(
      `app ${name}`,
      [...runtimeCommand(RUNTIMES.find((name) => name === runtime) ?? "node"), ...words],
      env,
    ).pid;
    logs.set(`calls ${name}`, () => this.#log);
  }

  /** Makes the first calls, and takes the locks. */
  async prepare(locks: number): Promise<void> {
    await eventually(`${this.route.name} reads`, async () => !(await this.#call("get")).error);
    await this.#call("increment");
    this.#locks = locks;
    const keys = Array.from({ length: locks }, (_, n) => `lock-${this.#port}-${n}`);
    while (keys.length > 0) await Promise.all(keys.splice(0, 10).map((key) => this.#hold(key)));
  }

  start(rate: number): void {
    const calls = this.#calls;
    const startMs = performance.now();
    // A timer that is late makes up for the calls that it has missed.
    this.#timer = setInterval(() => {
      while (calls.length < ((performance.now() - startMs) * rate) / 1000)
        calls.push(this.#call(calls.length % 2 ? "get" : "increment"));
    }, 1000 / rate);
  }

  /** A lock is lost if the app or the store says so. */
  async finish(wasExposed: boolean): Promise<Outcome> {
    const { name, store } = this.route;
    clearInterval(this.#timer);
    const calls = await Promise.all(this.#calls);
    for (const [key, holder] of this.#held)
      if ((await store.holder(key)) !== holder) this.#lose(key, "the store says so");
    const difference = (await store.count(this.#counter)) - this.#increments;
    return {
      route: name,
      wasExposed,
      calls: calls.length,
      errors: calls.filter(({ error }) => error).length,
      locksLost: this.#locks - this.#held.size,
      slowestMs: Math.max(...calls.map(({ ms }) => ms)),
      surplus: Math.max(0, difference),
      missing: Math.max(0, -difference),
    };
  }

  async #hold(key: string): Promise<void> {
    const { store } = this.route;
    void this.#visit(`/hold/${key}`)
      .catch(String)
      .then((reason) => this.#lose(key, reason));
    await eventually(`${key} is held`, async () => Boolean(await store.holder(key)));
    this.#held.set(key, await store.holder(key));
  }

  #lose(key: string, reason: string): void {
    this.#held.delete(key);
    this.#note(`${key} is lost: ${reason}`);
  }

  async #call(verb: "get" | "increment"): Promise<{ error: string; ms: number }> {
    const startMs = performance.now();
    const error = await this.#visit(`/${verb}/${this.#counter}`).catch(String);
    const ms = Math.round(performance.now() - startMs);
    if (verb === "increment" && !error) this.#increments++;
    if (error || ms > LOGGED_MS) this.#note(`${verb} took ${ms} ms ${error}`);
    return { error, ms };
  }

  /** A new connection cannot cross the app's close of an idle one. */
  #visit(path: string): Promise<string> {
    return new Promise((resolve, reject) => {
      get({ host: "127.0.0.1", port: this.#port, path, agent: false }, (reply) => resolve(text(reply))).on(
        "error",
        reject,
      );
    });
  }

  #note(line: string): void {
    this.#log += `${new Date().toISOString()} ${line}\n`;
  }
}
