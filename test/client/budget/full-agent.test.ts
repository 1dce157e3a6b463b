// A time limit that ends while the client waits for a full agent names the agent's limit.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Client, createClient, text } from "../../../src/client/index.ts";
import { FakeClock, whilst } from "../fake-clock.ts";

const waits: Record<string, (client: Client) => Promise<unknown>> = {
  "a replica without a watch": ({ kv }) => kv.follow("a", text, { background: false }).ready(),
  "a discovery": ({ discover }) => discover("web", { background: false }).ready(),
  "a lock": ({ lock }) => lock("a", { tryForMs: 0 }),
};
const full = async () => new Response("Your IP is issuing too many concurrent connections", { status: 429 });

for (const [name, wait] of Object.entries(waits))
  test(`${name} names the limit of a full agent`, async () => {
    const clock = new FakeClock();
    await using client = createClient({ clock, fetch: full });
    const expected = { name: "TimeoutError", message: /429.*http_max_conns_per_client/ };
    await assert.rejects(whilst(clock, 500, wait(client)), expected);
  });
