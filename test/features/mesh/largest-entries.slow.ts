// With the largest entry of each kind stored, no route holds the thread for long. `bench/products.ts` has the times.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestAgent } from "../../support/agent.ts";
import { longestTurn } from "../../support/step-counter.ts";
import { entryOf, largestEntries, mostItems, writableKinds } from "./largest-entries.ts";
import type { Asked } from "./largest-requests.ts";

// The product is loaded after the counter has started.
const { as, ROOT, withServer } = await import("../../agent/acl/fixture.ts");
const { LISTED_GATEWAY, registrations, requestsToAllRoutes } = await import("./largest-requests.ts");
const { during } = await import("./routed.ts");

/** In the benchmark, 5.5 million took under 70 ms. */
const STEPS_MAX = 7_500_000;
/** A stream has ended for now if it sends nothing for this many milliseconds of the agent's clock. */
const QUIET_MS = 1000;

/** Sends a request and takes its whole reply, or what a stream has to say. */
async function send(agent: TestAgent, [method, path, body]: Asked): Promise<{ status: number; text: string }> {
  const reply = await agent.running.handle(agent.request(method, path, body, as(ROOT)));
  const { status } = reply;
  if (!(reply.body instanceof ReadableStream)) return { status, text: status === 200 ? "" : String(reply.body) };
  const reader = reply.body.getReader();
  const isEndless = /^\/v1\/(?:watch|agent\/(?:monitor|metrics\/stream))/.test(path);
  if (isEndless) agent.agent.timers.after(QUIET_MS, () => void reader.cancel());
  while (!(await reader.read()).done);
  return { status, text: "" };
}

test("a hundredth more of any kind's items is refused", () =>
  withServer(async (agent) => {
    for (const kind of writableKinds()) {
      const larger = entryOf(kind, Math.ceil(mostItems(kind) * 1.01));
      const { text } = await during(agent, send(agent, ["PUT", "/v1/config", larger]));
      assert.match(text, /too large|too many|more than|sum of all split weights/i, kind);
    }
  }));

test("no route has a long turn while the largest entry of each kind is stored", (t) =>
  withServer(async (agent) => {
    const entries = largestEntries();
    const writes = [...entries, LISTED_GATEWAY].map((entry): Asked => ["PUT", "/v1/config", entry]);
    for (const asked of [...registrations(), ...writes]) {
      const { status, text } = await during(agent, send(agent, asked));
      assert.equal(status, 200, text);
    }
    const long: string[] = [];
    let most = 0;
    for (const asked of requestsToAllRoutes(entries)) {
      const [method, path, body] = asked;
      const name = `${method} ${path.slice(0, 80)} ${(body as { Kind?: string } | undefined)?.Kind ?? ""}`;
      const text = body && JSON.stringify(body);
      const { steps, busiest } = await longestTurn(() => during(agent, send(agent, [method, path, text])));
      if (steps > STEPS_MAX) long.push(`${name}: ${steps} steps, most in ${busiest}`);
      most = Math.max(most, steps);
    }
    t.diagnostic(`the longest turn has ${most} steps`);
    assert.deepEqual(long, []);
  }));
