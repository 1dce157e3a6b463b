// Asks every route that reads, against a store that is large beside a turn, and counts what one turn of the event loop
// handles. A new route is included by itself.
import assert from "node:assert/strict";
import { test } from "node:test";
import { HEADERS, populate, samplesOf, SETTINGS } from "../../scripts/reference/sample-requests.ts";
import { isServed } from "../../scripts/reference/served-routes.ts";
import { isEndless } from "../../src/http/reply.ts";
import { routes } from "../../src/http/routes.ts";
import { BPlusTree } from "../../src/state/bplus-tree.ts";
import { text } from "../../src/util/bytes.ts";
import { startTestAgent } from "../support/agent.ts";

const TURN_ROWS = 64;
/** Rows of each kind. */
const ROWS = 1500;
/** One row of an answer may join several of the store. Both limits are far below what the whole store takes. */
const ROWS_A_TURN_MAX = 8 * TURN_ROWS;
const CHARS_A_TURN_MAX = 1024 * TURN_ROWS;

/** These work in slices of a fixed size that is larger than this test's turns. */
const IN_OWN_SLICES = ["/v1/snapshot", "/v1/openapi.json"];

const WHOLE_KV = [{ target: "/v1/kv/?recurse" }, { target: "/v1/kv/?keys" }];

const used = { rows: 0, chars: 0 };

function count(t) {
  const view = Object.getPrototypeOf(BPlusTree.prototype);
  const wrap = (object, name, make) => {
    const original = object[name];
    object[name] = make(original);
    t.after(() => void (object[name] = original));
  };
  for (const name of ["visit", "visitKeys"])
    wrap(
      view,
      name,
      (visit) =>
        function (from, to, each) {
          visit.call(this, from, to, (...row) => ((used.rows += 1), each(...row)));
        },
    );
  wrap(
    Object.getPrototypeOf(new BPlusTree().scan()),
    "next",
    (next) =>
      function () {
        used.rows += 1;
        return next.call(this);
      },
  );
  wrap(JSON, "stringify", (stringify) => (...given) => {
    const text = stringify(...given);
    used.chars += text?.length ?? 0;
    return text;
  });
}

async function fill(agent) {
  const put = async (path, body) => assert.equal((await agent.fetch("PUT", `/v1/${path}`, body, HEADERS)).status, 200);
  for (let at = 0; at < ROWS; at += 25) {
    const operations = Array.from({ length: 25 }, (_, each) => {
      const [Node, ID] = [`node-${at + each}`, `svc-${(at + each) % 300}`];
      return [
        { KV: { Verb: "set", Key: `web/${at + each}`, Value: "dg==" } },
        { Node: { Verb: "set", Node: { Node, Address: "10.0.0.1" } } },
        { Service: { Verb: "set", Node, Service: { ID, Service: ID } } },
        { Check: { Verb: "set", Check: { Node, CheckID: "c", Name: "c", ServiceID: ID } } },
      ];
    });
    await put("txn", operations.flat());
  }
}

/** The most that one turn handled until the reply had ended, or until a stream had sent its state. */
async function busiestTurn(agent, method, { target, body }, headers) {
  const most = { rows: 0, chars: 0 };
  const endTurn = () => {
    for (const unit of ["rows", "chars"]) [most[unit], used[unit]] = [Math.max(most[unit], used[unit]), 0];
  };
  const { wake } = agent.platform;
  agent.platform.wake = () => (endTurn(), wake());
  Object.assign(used, most);
  const reply = await agent.running.handle(agent.request(method, target, body, headers));
  if (reply.body instanceof ReadableStream) {
    const reader = reply.body.getReader();
    if (target.startsWith("/v1/watch")) while (text((await reader.read()).value).includes('"More":true'));
    else if (!isEndless(reply.body)) while (!(await reader.read()).done);
    await reader.cancel();
  }
  endTurn();
  agent.platform.wake = wake;
  return most;
}

test("no read handles more than a few turns' worth of rows at once, with or without rights", async (t) => {
  const agent = await startTestAgent({ settings: SETTINGS, platform: { turnRows: TURN_ROWS } });
  t.after(() => agent.stop());
  const fixtures = await populate(agent);
  await fill(agent);
  count(t);
  const over = new Set();
  const reads = routes.filter((row) => isServed(row) && row.method === "GET" && !row.path.startsWith("/debug"));
  assert.ok(reads.length > 90);
  for (const row of reads)
    for (const sample of samplesOf(row, fixtures))
      for (const headers of [{}, HEADERS]) {
        const { rows, chars } = await busiestTurn(agent, "GET", sample, headers);
        if (rows > ROWS_A_TURN_MAX || chars > CHARS_A_TURN_MAX) over.add(sample.target);
      }
  const tree = { KV: { Verb: "get-tree", Key: "web/" } };
  const { lastIndex } = agent.agent.server.state;
  const more = [
    ["PUT", "/v1/txn", [tree]],
    ["PUT", "/v1/txn?at=0s", [tree]],
    ["PUT", "/v1/txn", [{ KV: { Verb: "set", Key: "written" } }, tree]],
    ["GET", "/v1/watch/kv/?recurse"],
    ["GET", "/v1/watch/internal/ui/nodes?flat"],
    ["GET", "/v1/history?limit=10000"],
    ["GET", `/v1/history/undo/kv/web/?to=${lastIndex}`],
    ["PUT", `/v1/history/undo/kv/web/?recurse&to=${lastIndex}&cas=${lastIndex}`],
  ];
  for (const row of reads.filter(({ params }) => params.includes("at")))
    for (const { target } of [...samplesOf(row, fixtures).slice(0, 1), ...(row.path === "/v1/kv/*" ? WHOLE_KV : [])])
      more.push(["GET", `${target}${target.includes("?") ? "&" : "?"}at=${lastIndex}`]);
  for (const [method, target, body] of more)
    for (const headers of [{}, HEADERS]) {
      const { rows, chars } = await busiestTurn(agent, method, { target, body }, headers);
      if (rows > ROWS_A_TURN_MAX || chars > CHARS_A_TURN_MAX) over.add(`${method} ${target}`);
    }
  assert.ok(over.has("/v1/openapi.json"), "the test counts what a turn handles");
  assert.deepEqual(
    [...over].filter((target) => !IN_OWN_SLICES.includes(target)),
    [],
  );
});
