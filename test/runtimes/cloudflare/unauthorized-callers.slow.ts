// What a request costs must not grow with the data that its caller may not see. The requests come from the table of
// routes, and workerd counts the rows. A row must be read to take memory, so this bounds that too.
// Runner: 1 core
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { routes } from "../../../scripts/whole-api.ts";
import { BODIES, endingsOf, ID } from "../../acl/route-requests.ts";
import { PAID_PLAN } from "../../system/cloudflare-limits/account.ts";
import { AclWorker, readKeys, SECRET } from "./acl-worker.ts";

/** Each hidden table has at least this many rows, so a request that reads one passes `ROWS_MAX`. */
const HIDDEN = 128;
const ROWS_MAX = 100;
/** The journal is ordered by time. A token with a right to some of it reads its newest rows once in each wake-up. */
const JOURNAL = /^\/v1\/(?:history|watch\/changes)|[?&]at=/;

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
const batchOf = (read: (at: number) => string): string =>
  `/v1/batch?${range(32)
    .map((at) => `read=${encodeURIComponent(read(at))}`)
    .join("&")}`;

type Asked = readonly [method: string, path: string, body?: unknown];
const REQUESTS: readonly Asked[] = [
  ...routes.flatMap((row) =>
    endingsOf(row).map((ending): Asked => [
      row.method,
      row.path.replace("*", "") + ending.replace("{id}", row.tail === "session" ? ID : "hush"),
      row.method === "GET" ? undefined : (BODIES[row.path.slice(4)] ?? {}),
    ]),
  ),
  ...[
    "kv/h?recurse",
    "kv/hu?keys&index=999999&wait=10ms",
    "watch/kv/hus?recurse&index=2",
    "config/mesh",
    "query/hush/execute",
    "config/mesh/mesh",
    "catalog/nodes?at=0s",
    "catalog/nodes?near=_ip",
    "health/service/a?near=_agent",
    "watch?compact&of=kv/h%3Frecurse&of=catalog/services",
  ].map((path): Asked => ["GET", `/v1/${path}`]),
  ...["hush.service.consul", "hush.node.consul", "1.0.0.10.in-addr.arpa&type=PTR"].map((name): Asked => [
    "GET",
    `/dns-query?name=${name}`,
  ]),
  ["GET", batchOf((at) => `health/service/none-${at}`)],
  ["PUT", "/v1/txn", [{ KV: { Verb: "get-tree", Key: "" } }]],
  ["PUT", "/v1/txn", [{ Node: { Verb: "get", Node: { ID } } }]],
  ["PUT", "/v1/txn", [{ Node: { Verb: "set", Node: { ID, Node: "hush" } } }]],
];

let dc: AclWorker;
const wake = async (): Promise<void> => {
  await dc.status(SECRET, "/test/evict", { method: "POST" }).catch(() => {});
  await dc.status(SECRET, "/v1/kv/open/a");
};

async function cost(token: string, [method, path, body]: Asked) {
  const from = await dc.worker.usage();
  const reply = await dc.ask(token, path, { method, body: JSON.stringify(body) });
  const reader = reply.headers.get("content-type")?.includes("event-stream") ? reply.body!.getReader() : null;
  const text = reader === null ? await reply.text() : await reader.read().then(() => reader.cancel());
  const to = await dc.worker.usage();
  assert.match(
    reply.headers.get("cache-control") ?? "",
    path.startsWith("/dns") ? /^private/ : /^private, no-store/,
    path,
  );
  return { status: reply.status, text, read: to.rowsRead - from.rowsRead, written: to.rowsWritten - from.rowsWritten };
}

before(async () => {
  dc = await AclWorker.start({}, { limits: PAID_PLAN });
  for (const at of range(HIDDEN)) {
    const Name = `hush${at || ""}`;
    await Promise.all([
      dc.manage(
        "/v1/txn",
        range(80).map((each) => ({ KV: { Verb: "set", Key: `hush/${at}/${each}`, Value: "eA==" } })),
      ),
      dc.manage("/v1/catalog/register", { Node: Name, Address: "10.0.0.1", Service: { Service: Name } }),
      dc.manage("/v1/agent/service/register", { Name, Check: { CheckID: Name, TTL: "9h", Status: "passing" } }),
      dc.manage("/v1/config", { Kind: "service-defaults", Name }),
      dc.manage("/v1/session/create", {}),
      dc.token(""),
    ]);
  }
  await dc.manage("/v1/kv/open/a", 1);
  // The first request of their kind creates these, whoever sends it.
  for (const path of ["connect/ca/roots", "watch/kv/open/a"]) await cost(SECRET, ["GET", `/v1/${path}`]);
  await dc.worker.letSleep();
});
after(() => dc.worker.stop());

const CALLERS = {
  "without a token": async () => "",
  "with an unknown token": async () => ID,
  "with a token for one folder": async () => (await dc.token(readKeys("open/"))).secret,
};
for (const [caller, tokenOf] of Object.entries(CALLERS))
  test(`no route reads hidden rows or writes any, ${caller}`, async () => {
    const token = await tokenOf();
    const faults: string[] = [];
    await wake();
    const hasRights = token !== "" && token !== ID;
    for (const [method, path, body] of REQUESTS) {
      // A consistent read with rights writes one row.
      const asked: Asked = [method, hasRights ? path : `${path}${path.includes("?") ? "&" : "?"}consistent`, body];
      let used = await cost(token, asked);
      // Now and then the object saves its counts.
      const isOnce = used.read <= ROWS_MAX ? used.written > 0 : hasRights && JOURNAL.test(asked[1]);
      if (isOnce) used = await cost(token, asked);
      if (used.read <= ROWS_MAX && used.written === 0) continue;
      faults.push(`${asked[0]} ${asked[1].slice(0, 80)}: ${used.status}, ${used.read} read, ${used.written} written`);
      // A table that is loaded would hide the next fault.
      await wake();
    }
    assert.deepEqual(faults, []);
  });

test("a token for one service loads the catalog once, and then reads none of it", async () => {
  const { secret } = await dc.token('service "open" { policy = "read" }\nnode_prefix "" { policy = "read" }');
  await wake();
  const ask = (round: number) => cost(secret, ["GET", batchOf((at) => `health/service/none-${round}-${at}`)]);
  await ask(0);
  assert.ok((await ask(1)).read <= ROWS_MAX);
});

test("lists of 10,000 hidden keys are empty and cheap, and a consistent batch writes at most one row", async (t) => {
  assert.partialDeepStrictEqual(await cost("", ["GET", "/v1/kv/?keys"]), { status: 200, text: "[]" });
  const { read } = await cost("", ["GET", batchOf((at) => `kv/?keys&separator=${at}x`)]);
  t.diagnostic(`32 lists read ${read} rows`);
  assert.ok(read <= 32 * 10);
  const trees = range(128).map((at) => ({ KV: { Verb: "get-tree", Key: `hush/${at}/` } }));
  assert.partialDeepStrictEqual(await cost("", ["PUT", "/v1/txn", trees]), { status: 200, read: 0 });
  const written = async (token: string) =>
    (await cost(token, ["GET", `${batchOf((at) => `kv/hush/0/${at}`)}&consistent`])).written;
  for (const [token, rows] of [
    ["", 0],
    [ID, 0],
    [SECRET, 1],
  ] as const)
    assert.equal(Math.min(await written(token), await written(token)), rows);
});
