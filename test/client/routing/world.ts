// A real agent with rules, and instances that are functions.
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import type { ClientFetch, ClientOptions, DiscoverOptions } from "../../../src/client/index.ts";
import { createClient } from "../../../src/client/routing/index.ts";
import { type Case, type CaseInstance, splitter } from "../../system/traffic/cases.ts";
import { nameOf, stage } from "../../system/traffic/stage.ts";

export const [v1, v2, v3] = ["v1", "v2", "v3"].map((version) => ({ service: "api", version }));
export const other = { service: "other" };
export const to = (ServiceSubset: string) => splitter([{ Weight: 100, ServiceSubset }]);
export const refusal = (): Error => new TypeError("fetch failed", { cause: { code: "ECONNREFUSED" } });
export const never = (): Promise<Response> => new Promise(() => {});

/** An agent with these rules, and a client whose reads, calls and warnings are recorded. */
export async function world(entries: Case["entries"], instances: CaseInstance[], config: Record<string, unknown> = {}) {
  const agent = await startTestAgent({ config });
  await stage(agent.client, "", { name: "", entries, instances, requests: [] }, (at) => 1000 + at);
  const { warn } = console;
  const clients: AsyncDisposable[] = [];
  let seed = 1;
  const self = {
    agent,
    skippedMs: 0,
    reads: [] as string[],
    calls: [] as string[],
    warnings: [] as string[],
    /** Answers instead of the agent, unless it returns undefined. */
    intercept: (_url: URL, _init: RequestInit): Promise<Response> | Response | undefined => undefined,
    reply: (name: string, _init: RequestInit, _url: string): Promise<Response> | Response => new Response(name),
    send: (async (url, init) => {
      const name = nameOf(instances[Number(new URL(url).port) - 1000] ?? { service: new URL(url).host });
      self.calls.push(name);
      return self.reply(name, init, url);
    }) as ClientFetch,
    client(options: ClientOptions = {}) {
      const client = createClient({
        fetch: async (url, init) => {
          self.reads.push(url.replace(/.*\/v1\/|\?.*/g, ""));
          return self.intercept(new URL(url), init) ?? agent.fetch(url, init);
        },
        clock: {
          now: () => performance.now() + self.skippedMs,
          random: () => (seed = (Math.imul(seed, 1_664_525) + 1_013_904_223) >>> 0) / 2 ** 32,
        },
        ...options,
      });
      clients.push(client);
      return client;
    },
    api: (options: DiscoverOptions = {}) => self.client().discover("api", { fetch: self.send, ...options }),
    write: (entry: object) => agent.client.transport.write("PUT", "config", {}, {}, entry),
    async [Symbol.asyncDispose]() {
      console.warn = warn;
      for (const client of clients) await client[Symbol.asyncDispose]();
      await agent.close();
    },
  };
  console.warn = (warning) => self.warnings.push(String(warning));
  return self;
}
export const textOf = async (response: Promise<Response>): Promise<string> => (await response).text();
export const failing = (part: string) => (url: URL) =>
  decodeURIComponent(url.href).includes(part) ? new Response("No cluster leader", { status: 500 }) : undefined;
