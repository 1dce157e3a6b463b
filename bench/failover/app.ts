// The app, for all runtimes. Each request of a visitor makes one call, with a client that all requests share.
import { type ClientOptions, createClient } from "../../src/client/index.ts";

/** What a visitor can ask for. `hold` takes a lock, and rejects when that is lost. */
export type App = Record<"get" | "increment" | "hold", (key: string) => Promise<unknown>>;

export function proconsulApp(options: ClientOptions): App {
  // The client picks its first address at random, but must begin at the server that will fail.
  let hasBegun = false;
  const consul = createClient({ ...options, clock: { random: () => (hasBegun ? Math.random() : 0) } });
  return {
    get: (key) => consul.kv.get(key).finally(() => (hasBegun = true)),
    increment: (key) => consul.kv.increment(key),
    async hold(key) {
      const { lost } = await consul.lock(key);
      if (!lost.aborted) await new Promise((resolve) => lost.addEventListener("abort", resolve));
      throw lost.reason;
    },
  };
}

/** Runs a path such as `/get/KEY`. Returns the error, or "" after a success. */
export function answer(app: App, path: string): Promise<string> {
  const [, verb, key] = path.split("/");
  if (!verb) return Promise.resolve("");
  return app[verb as keyof App](key!).then(() => "", String);
}
