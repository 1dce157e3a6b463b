import assert from "node:assert/strict";
import { test } from "node:test";
import { parseJsonBody, parseJsonBodyInSteps } from "../../src/util/json.ts";
import { inSteps, mapInSteps } from "../../src/util/resumable.ts";
import { finish } from "../../src/util/interruptible-work.ts";
import { startTestAgent } from "../support/agent.ts";

const many = (length, each) => Array.from({ length }, (_, at) => each(at));

test("incremental nested loops resume where they paused, and no step exceeds the item limit", () => {
  const rows = many(20, (row) => many(row, (at) => `${row}.${at}`));
  const seen = [];
  const work = inSteps(() => mapInSteps(rows, (row) => mapInSteps(row, (item) => (seen.push(item), item))), 7);
  for (let before = 0; ; before = seen.length) {
    const step = work.next();
    assert.ok(seen.length - before <= 7);
    if (!step.done) continue;
    assert.deepEqual(step.value, rows);
    break;
  }
  assert.deepEqual(seen, rows.flat());
});

test("incremental JSON parsing gives the same result as parsing in one step", () => {
  const text = '{"a":[1,[],{},{"__proto__":[null,"\\u00e9",18446744073709551615]}],"b":{"c":true}} rest';
  assert.deepEqual(finish(parseJsonBodyInSteps(text, 1)), parseJsonBody(text));
});

const checks = (more) => many(300, (at) => ({ Name: `c${at}`, ...more(at) }));
const routes = (more) =>
  many(60, (at) => ({ Match: { HTTP: { Header: many(20, (n) => ({ Name: `h${n}`, Exact: "v", ...more(at, n) })) } } }));
const node = { Node: "n", Address: "10.0.0.1" };
const router = { Kind: "service-router", Name: "web" };
const header = (at) => ({ Definition: { Header: { a: many(at % 20, String) } } });
/** A path, a body, its status, and a read that shows what was stored. */
const REQUESTS = [
  ["catalog/register", { ...node, Checks: checks(header) }, 200, "health/node/n"],
  ["catalog/register", { ...node, Checks: checks((at) => ({ Notes: at < 250 ? "" : at })) }, 400],
  ["catalog/register", JSON.stringify({ ...node, Checks: checks(header) }).slice(0, -1), 400],
  ["agent/service/register", { Name: "web", Checks: checks(() => ({ TTL: "1h" })) }, 200, "agent/checks"],
  ["agent/service/register", { Name: "web", Checks: checks((at) => ({ TTL: at < 250 ? "1h" : [] })) }, 400],
  [
    "config",
    { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http", more: checks(header) } },
    200,
    "config/proxy-defaults/global",
  ],
  ["config", { ...router, Routes: routes(() => ({})) }, 200, "config/service-router/web"],
  ["config", { ...router, Routes: routes((at, n) => (n === at % 20 ? { Unknown: 1 } : {})) }, 400],
];

test("a long request body gives the same result when processed over many event loop turns", async (t) => {
  const agents = [
    await startTestAgent({ platform: { turnRows: 1e9 } }),
    await startTestAgent({ platform: { turnRows: 64 } }),
  ];
  t.after(() => Promise.all(agents.map((agent) => agent.stop())));
  for (const [path, body, status, read] of REQUESTS) {
    const [inOne, inTurns] = await Promise.all(
      agents.map(async (agent) => {
        const { wake } = agent.platform;
        let turns = 0;
        agent.platform.wake = () => ((turns += 1), wake());
        const reply = await agent.fetch("PUT", `/v1/${path}`, body);
        agent.platform.wake = wake;
        assert.equal(reply.status, status, reply.text);
        const stored = read === undefined ? "" : (await agent.fetch("GET", `/v1/${read}`)).text;
        return { turns, said: [reply.text, stored.replaceAll(/Index":\s*\d+/g, "")] };
      }),
    );
    assert.deepEqual(inTurns.said, inOne.said);
    assert.ok(inTurns.turns > inOne.turns + 10, `${path}: ${inTurns.turns} turns`);
  }
});
