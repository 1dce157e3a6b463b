// Asks every route under a cap on memory, against a store in which each table is several times that cap. The cap is on
// what stays alive beyond the store. It includes buffers, which --max-old-space-size does not see.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { type Fixtures, HEADERS, populate, samplesOf, SETTINGS } from "../../scripts/reference/sample-requests.ts";
import { isServed } from "../../scripts/reference/served-routes.ts";
import { routes } from "../../scripts/whole-api.ts";
import { startTestAgent, type TestAgent } from "../support/agent.ts";
import { bodyLists, operations } from "../support/body-lists.ts";
import { type Asked, askInTurns, everyRead, fill } from "../support/every-read.ts";

const CAP_BYTES = 6 * 2 ** 20;
const ROWS = 2000;
const ROW_BYTES = 7000;

/** These hold pages of the journal, up to a fixed size that is about this test's cap. */
const IN_OWN_PAGES = ["/v1/watch/changes", "/v1/history?limit=10000"];

setFlagsFromString("--expose-gc");
const collect = runInNewContext("gc") as (options: { type: "minor" | "major" }) => void;

function usedBytes(): number {
  const { used_heap_size: heap, external_memory: buffers } = getHeapStatistics();
  return heap + buffers;
}

/** Whether more than this is alive. It collects garbage only as far as the answer needs. */
function isAbove(bytes: number): boolean {
  // Buffers are freed in the background, and a second collection waits for that.
  for (const type of ["minor", "minor", "major", "major"] as const) if (usedBytes() > bytes) collect({ type });
  return usedBytes() > bytes;
}

function liveBytes(): number {
  isAbove(0);
  return usedBytes();
}

let agent: TestAgent;
let fixtures: Fixtures;
before(async () => {
  agent = await startTestAgent({ settings: SETTINGS, platform: { turnRows: 256 } });
  fixtures = await populate(agent);
  await fill(agent, ROWS, "x".repeat(ROW_BYTES));
  await agent.advance(10_000);
});
after(() => agent.stop());

const reads = (): Asked[] => everyRead(agent, fixtures).filter(({ target }) => !IN_OWN_PAGES.includes(target));

async function exceeds(request: Asked, headers: Record<string, string>, cap: number): Promise<boolean> {
  let isOver = false;
  const check = (): void => void (isOver ||= isAbove(cap));
  await askInTurns(agent, request, headers, { turn: check, part: check });
  if (isOver) await agent.settle();
  return isOver;
}

/** The targets of the requests that went over the cap. */
async function overCap(requests: readonly Asked[], headers: Record<string, string>): Promise<string[]> {
  const over = new Set<string>();
  let base: number | undefined;
  for (const request of requests) {
    // What earlier requests have cached or loaded is not charged to this one.
    if (base === undefined || isAbove(base + CAP_BYTES / 4) || usedBytes() < base - CAP_BYTES / 4) base = liveBytes();
    const cap = base + CAP_BYTES;
    // The whole process is measured. So an excess counts only if it stays, or if the request causes it again.
    if ((await exceeds(request, headers, cap)) && (isAbove(cap) || (await exceeds(request, headers, cap))))
      over.add(request.target);
  }
  return [...over];
}

test("no route exceeds the memory cap for a token without permissions", async () => {
  const writes = routes
    .filter((row) => isServed(row) && row.method !== "GET")
    .flatMap((row) => samplesOf(row, fixtures).map((sample) => ({ ...sample, method: row.method })));
  assert.deepEqual(await overCap([...reads(), ...writes], {}), []);
});

test("no read exceeds the memory cap for a token with permissions", async () => {
  assert.deepEqual(await overCap(reads(), HEADERS), []);
});

test("a list just over its limit in a body or URL does not exceed the memory cap", async () => {
  const zeros = Array.from({ length: 16_385 }, () => 0);
  const long = { list: JSON.stringify(zeros), map: JSON.stringify({ ...zeros }) };
  const query = "tag=a&".repeat(1025);
  // Bodies are checked before any decoder runs, so one list and one map stand for all those of a route.
  const lists = new Map(bodyLists.map((list) => [`${list.method} ${list.path} ${list.kind}`, list]));
  const requests = [
    ...[...lists.values()].map(({ method, path, kind, body }) => ({
      method,
      target: `${path}?source=a&destination=b`,
      body: body(long[kind]),
    })),
    ...operations.map(({ method, path }) => ({ method, target: `${path}?${query}` })),
  ];
  assert.deepEqual(await overCap(requests, HEADERS), []);
});

test("the memory test detects a reply that is buffered whole", async (t) => {
  const handle = agent.running.handle.bind(agent.running);
  t.mock.method(agent.running, "handle", async (request: Parameters<typeof handle>[0]) => {
    const reply = await handle(request);
    return { ...reply, body: await new Response(reply.body).bytes() };
  });
  assert.deepEqual(await overCap([{ target: "/v1/kv/web/?recurse" }], HEADERS), ["/v1/kv/web/?recurse"]);
});
