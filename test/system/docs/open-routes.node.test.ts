// The manual's list of routes that need no token, against a running agent that denies by default.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { HEADERS, populate, samplesOf, SETTINGS } from "../../../scripts/reference/sample-requests.ts";
import { isServed } from "../../../scripts/reference/served-routes.ts";
import { routes } from "../../../scripts/whole-api.ts";
import type { TestAgent } from "../../support/agent.ts";
import { eventually } from "../../support/eventually.ts";
import { launchAgent } from "../../support/process.ts";

const page = readFileSync(new URL("../../../docs/reference/http.md", import.meta.url), "utf8");
const [open, emptied] = /^## Without a token\n(.*?)^These answer too(.*?)^## /ms
  .exec(page)!
  .slice(1)
  .map((part) => [...part.matchAll(/`([A-Z]+ \/\S+)`/g)].map(([, name]) => name!)) as [string[], string[]];

/** Listed, but refused for another reason, as the page says. */
const REFUSED_HERE = ["PUT /v1/acl/bootstrap"];

test("exactly the listed routes answer without a token, and the filtered ones show no row", async (t) => {
  const agent = await launchAgent({ config: SETTINGS });
  t.after(() => agent.terminate());
  const isUp = async () => (await agent.send("GET", "/v1/catalog/nodes", undefined, HEADERS)).text.includes('"n1"');
  await eventually("the agent", () => isUp().catch(() => false));
  const fixtures = await populate({ fetch: agent.send.bind(agent), advance: async () => {} } as unknown as TestAgent);
  const answering = new Set(REFUSED_HERE);
  for (const route of routes.filter(isServed))
    for (const { target, body } of samplesOf(route, fixtures)) {
      const name = `${route.method} ${route.path.replace("*", `:${route.tail}`)}`;
      const reply = await fetch(agent.base + target, { method: route.method, body: body && JSON.stringify(body) });
      // A watch never ends, and starts with all that it has.
      const reader = reply.body?.getReader();
      const text = Buffer.from((await reader?.read())?.value ?? []).toString();
      await reader?.cancel();
      if (reply.status === 403) continue;
      answering.add(name);
      if (!open.includes(name) && !target.endsWith("/execute"))
        assert.doesNotMatch(text, /"(?:n1|web|web-lock|disk)"|"[\da-f]{8}-[\da-f]{4}-/, name);
    }
  assert.deepEqual([...answering].sort(), [...new Set([...open, ...emptied])].sort());
});
