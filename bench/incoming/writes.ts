// Makes single requests that change many rows, and prints the longest stall that each causes.
//   node bench/incoming/writes.ts [--agent "node agent.ts"] [--only tree]
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { times } from "../cluster/fill.ts";
import { send, stallOf, startServer } from "./stall.ts";

const { values: flags } = parseArgs({
  options: {
    agent: { type: "string", default: `${process.execPath} ${resolve("agent.ts")}` },
    only: { type: "string", default: "" },
  },
});
const KEYS = 300_000;
const ROWS = 5000;
const server = await startServer(flags.agent);

async function ask(method: string, path: string, body?: unknown): Promise<string> {
  const { status, text } = await send(server, method, `/v1/${path}`, body);
  if (status !== 200) throw new Error(`${method} ${path}: ${status} ${text.slice(0, 200)}`);
  return text;
}
const create = async (path: string, body: unknown): Promise<string> => JSON.parse(await ask("PUT", path, body)).ID;

const transact = (count: number, operation: (at: number) => unknown): Promise<void> =>
  times(count / 125, (batch) =>
    ask(
      "PUT",
      "txn",
      Array.from({ length: 125 }, (_, at) => operation(batch * 125 + at)),
    ),
  );

const Value = btoa("v".repeat(100));
const keys = (prefix: string): Promise<void> =>
  transact(KEYS, (at) => ({ KV: { Verb: "set", Key: `${prefix}/${at}`, Value } }));
const node = (Node: string): Promise<string> => ask("PUT", "catalog/register", { Node, Address: "10.0.0.1" });
async function services(Node: string, fields: (at: number) => object): Promise<void> {
  await node(Node);
  await transact(ROWS, (at) => ({ Service: { Verb: "set", Node, Service: { ID: `s${at}`, ...fields(at) } } }));
  await transact(ROWS, (at) => ({ Check: { Verb: "set", Check: { Node, CheckID: `c${at}`, ServiceID: `s${at}` } } }));
}
const deregister = (Node: string) => () => ask("PUT", "catalog/deregister", { Node });
const Checks = Array.from({ length: 1000 }, (_, at) => ({ Name: `node-${at}`, Status: "passing" }));

/** Each fills the store, and returns the request to measure. */
const CASES: Record<string, () => Promise<() => Promise<unknown>>> = {
  "delete a tree of 300,000 keys": () => keys("a").then(() => () => ask("DELETE", "kv/a/?recurse")),
  "the same in a transaction": () =>
    keys("b").then(() => () => ask("PUT", "txn", [{ KV: { Verb: "delete-tree", Key: "b/" } }])),
  async "the same in a transaction that fails"() {
    await keys("c");
    const operations = ["delete-tree", "get"].map((Verb) => ({ KV: { Verb, Key: "c/" } }));
    return async () => assert.equal((await send(server, "PUT", "/v1/txn", operations)).status, 409);
  },
  "deregister a node with 5,000 services and checks": () =>
    services("many", (at) => ({ Service: `s${at}` })).then(() => deregister("many")),
  "the same, if they are one service with 5,000 tags": () =>
    services("tags", (at) => ({ Service: "tagged", Tags: [`t${at}`] })).then(() => deregister("tags")),
  async "register 1,000 node checks beside 5,000 services"() {
    await services("wide", (at) => ({ Service: `w${at}` }));
    return () => ask("PUT", "catalog/register", { Node: "wide", Address: "10.0.0.1", Checks });
  },
  async "destroy a session with 5,000 locks"() {
    const Session = await create("session/create", {});
    await transact(ROWS, (at) => ({ KV: { Verb: "lock", Key: `lock/${at}`, Value, Session } }));
    return () => ask("PUT", `session/destroy/${Session}`);
  },
  async "fail a check with 5,000 sessions, beside 5,000 checks"() {
    await services("held", () => ({ Service: "held" }));
    const check = (Status: string): Promise<string> =>
      ask("PUT", "catalog/register", { Node: "held", Address: "10.0.0.1", Check: { Name: "up", Status } });
    await check("passing");
    await times(ROWS, () => create("session/create", { Node: "held", NodeChecks: ["up"] }));
    return () => check("critical");
  },
  async "delete a policy of 5,000 tokens in use"() {
    const ID = await create("acl/policy", { Name: "shared", Rules: 'key_prefix "" { policy = "read" }' });
    await times(ROWS, async () => {
      const { SecretID } = JSON.parse(await ask("PUT", "acl/token", { Policies: [{ ID }] }));
      await send(server, "GET", "/v1/kv/ready", undefined, { "X-Consul-Token": SecretID });
    });
    return () => ask("DELETE", `acl/policy/${ID}`);
  },
  async "5,000 tokens expire at once"() {
    const atMs = Date.now() + 80_000;
    const token = { Description: "brief", ExpirationTime: new Date(atMs).toISOString() };
    await times(ROWS, () => create("acl/token", token));
    await sleep(atMs - Date.now() - 1000);
    return () => sleep(10_000);
  },
};

try {
  for (const [name, prepare] of Object.entries(CASES)) {
    if (!new RegExp(flags.only).test(name)) continue;
    const request = await prepare();
    const startedMs = performance.now();
    let tookMs = 0;
    const stallMs = await stallOf(server, async () => {
      await request();
      tookMs = Math.round(performance.now() - startedMs);
      // The journal and the snapshot follow later.
      await sleep(500);
    });
    console.log(`${name.padEnd(56)} stall ${String(stallMs).padStart(5)} ms, answered in ${tookMs} ms`);
  }
} finally {
  await server.stop();
}
