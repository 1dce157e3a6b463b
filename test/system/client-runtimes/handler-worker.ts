// A Worker that uses one client for all its requests. `worker.node.test.ts` drives it.
import type { Client, ClientFetch, ClientStorage, Lookup } from "../../../src/client/index.ts";
import { createClient, json } from "../../../src/client/index.ts";

interface Env {
  CONSUL: { fetch: ClientFetch };
  API: { fetch: ClientFetch };
}
interface Context {
  waitUntil(promise: Promise<unknown>): void;
}

let client: Client | undefined;
/** Requests move the client's clock forward with `?skip=`. */
let skippedMs = 0;
const warnings: string[] = [];
console.warn = (warning) => warnings.push(String(warning));

const shown = ({ value, stale, error }: Lookup<unknown>): unknown => ({ value, stale, error: error && String(error) });

const stored = new Map<string, string>();
/** Like a real storage, it takes time, and its write is lost if the request ends first. */
const storage: ClientStorage = {
  get: async () => null,
  async set(name, value) {
    await new Promise((resolve) => setTimeout(resolve, 30));
    stored.set(name, new TextDecoder().decode(value));
  },
};

async function handle(request: Request, env: Env, context: Context): Promise<unknown> {
  const { pathname, searchParams } = new URL(request.url);
  skippedMs += Number(searchParams.get("skip"));
  const consul = (client ??= createClient({
    fetch: env.CONSUL,
    storage,
    clock: { now: () => performance.now() + skippedMs },
  }));
  const waitUntil = searchParams.has("later") ? context.waitUntil.bind(context) : undefined;
  const key = searchParams.get("key") ?? "";
  const flag = consul.kv.follow(key, json(), { waitUntil });
  const count = (): Promise<unknown> => consul.kv.entry(key, json<number>()).update((n) => (n ?? 0) + 1);
  switch (pathname) {
    case "/ready":
      return shown(await flag.ready());
    case "/lookup":
      return shown(flag.lookup());
    case "/abandon":
      return void flag.ready();
    case "/abort":
      return flag.ready({ signal: AbortSignal.timeout(10) }).then(shown);
    case "/abandon-write":
      void flag.ready();
      while (flag.lookup({ waitUntil() {} }).source === "none") await new Promise((resolve) => setTimeout(resolve, 1));
      return null;
    case "/stored":
      return [...stored.values()].some((text) => text.includes(`"Key":"${key}"`));
    case "/count":
      return count();
    case "/abandon-count":
      return void count();
    case "/register":
      return consul.register({ Name: "worker" });
    case "/register-url":
      return consul.registerUrl("api", "https://api.example.com/v2", { Check: { Status: "passing" } });
    case "/call": {
      const api = consul.discover("api", { fetch: env.API, waitUntil });
      return (await api.fetch("/orders", { method: "POST", body: request.body, signal: request.signal })).text();
    }
    default:
      return warnings;
  }
}

/** The Worker's entry point. */
export const worker = {
  fetch: (request: Request, env: Env, context: Context): Promise<Response> =>
    handle(request, env, context).then(
      (result) => Response.json(result ?? null),
      (error: unknown) => Response.json(String(error)),
    ),
};
