// A client whose `network` and `fetch` only record their calls, so that no address is ever called.
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { type ClientFetch, createClient } from "../../../src/client/index.ts";
import { createClient as createRouting } from "../../../src/client/routing/index.ts";
import type { AgentService } from "../../../src/client/types.ts";

export const CLIENTS = [
  ["plain", createClient],
  ["routing", createRouting],
] as const;

export interface RecordedCall {
  via: "network" | "fetch";
  url: string;
  init: RequestInit;
  body: string;
}

/** An address, or more fields of a service. The port is 8080. */
export type Place = string | Partial<AgentService>;

export async function recorded(create: typeof createClient) {
  const agent = await startTestAgent();
  const recorder =
    (via: RecordedCall["via"]): ClientFetch =>
    async (url, init) => {
      const call = { via, url, init, body: "" };
      self.calls.push(call);
      if (self.readsBodies) call.body = await new Response(init.body).text();
      return self.answer(call);
    };
  const binding = {
    record: recorder("network"),
    // As a real binding does, it needs its `this`.
    fetch(url: string, init: RequestInit) {
      return this.record(url, init);
    },
  };
  const client = create({ fetch: agent.fetch, network: binding });
  const { warn } = console;
  let services = 0;
  const self = {
    agent,
    client,
    options: { background: false, freshMs: Infinity, fetch: recorder("fetch") },
    calls: [] as RecordedCall[],
    warnings: [] as string[],
    readsBodies: true,
    answer: (_call: RecordedCall): Response | Promise<Response> => new Response("ok"),
    /** Returns the calls since the last time. */
    taken: () => self.calls.splice(0).map(({ via, url }) => `${via} ${url}`),
    /** Registers a new service with these instances. */
    async service(...places: Place[]) {
      const name = `api-${++services}`;
      for (const [at, place] of places.entries()) {
        const fields = typeof place === "string" ? { Address: place } : place;
        const Service = { ID: `${name}-${at}`, Service: name, Port: 8080, ...fields };
        await agent.client.catalog.register({ Node: "machine", Address: "10.9.9.9", Service });
      }
      return client.discover(name, self.options);
    },
    async [Symbol.asyncDispose]() {
      console.warn = warn;
      await client.close();
      await agent.close();
    },
  };
  console.warn = (warning) => self.warnings.push(String(warning));
  return self;
}
