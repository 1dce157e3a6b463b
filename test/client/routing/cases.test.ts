// The table of cases, through the edge client and a real agent in memory. The instances are functions.
import { test } from "node:test";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { NoInstanceError } from "../../../src/client/index.ts";
import { createClient } from "../../../src/client/routing/index.ts";
import { cases } from "../../system/traffic/cases.ts";
import { type Arrival, type Caller, judge, nameOf, stage, whole } from "../../system/traffic/stage.ts";

test("the routing client does what each case of the table says", async () => {
  await using agent = await startTestAgent();
  const { warn } = console;
  console.warn = () => {};
  let seed = 1;
  const random = (): number => (seed = (Math.imul(seed, 1_664_525) + 1_013_904_223) >>> 0) / 2 ** 32;
  await using client = createClient({ fetch: agent.fetch, clock: { random } });
  try {
    for (const [at, each] of cases.entries()) {
      await stage(agent.client, `c${at}-`, each, (index) => 1000 + index);
      const arrivals = new Map<string, Arrival>();
      const fetch = async (url: string, init: RequestInit): Promise<Response> => {
        const { port, pathname, search } = new URL(url);
        const to = nameOf(each.instances[Number(port) - 1000]);
        arrivals.set(to, { to, path: pathname + search, headers: new Headers(init.headers) });
        return new Response(null, { headers: { "x-own": "own", "x-to": to } });
      };
      const api = client.discover(`c${at}-api`, { fetch, background: false });
      const call: Caller = async (request) => {
        const { path, ...init } = whole(request);
        try {
          const { headers } = await api.fetch(path, init);
          return { ...arrivals.get(headers.get("x-to")!)!, returned: headers };
        } catch (error) {
          if (error instanceof NoInstanceError) return { to: "none" };
          throw error;
        }
      };
      for (const request of each.requests) await judge(call, request, each.name);
    }
  } finally {
    console.warn = warn;
  }
});
