// A full table of idempotency keys and a leader's wrong clock, with real agents on the virtual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { idempotencyKeys } from "../../src/doctor/idempotency-check.ts";
import { Cluster } from "../server/cluster.ts";
import { startTestAgent } from "../support/agent.ts";

const INCREMENT = { KV: { Verb: "increment", Key: "n", By: 1 } };
const READING = [INCREMENT, { KV: { Verb: "get", Key: "large" } }];
const LARGE = "x".repeat(180_000);
const DAY_MS = 86_400_000;

const strict = (key: string, startMs: number) => `/v1/once/txn?once-key=${key}&once-start=${Math.floor(startMs)}`;

test("a token that fills the table leaves room for others, and a metric, the log and doctor name it", async (t) => {
  const acl = { enabled: true, default_policy: "allow", tokens: { initial_management: "root" } };
  const agent = await startTestAgent({ settings: { acl } });
  t.after(() => agent.stop());
  const root = { "x-consul-token": "root" };
  const { AccessorID, SecretID } = (await agent.fetch("PUT", "/v1/acl/token", {}, root)).json();
  const write = async (key: string, body: object, token = SecretID) => {
    const reply = await agent.fetch("PUT", strict(key, agent.platform.wall()), body, { "x-consul-token": token });
    return reply.header("x-proconsul-idempotency");
  };
  const finding = async () => idempotencyKeys((await agent.fetch("GET", "/v1/agent/doctor", undefined, root)).json());
  await agent.fetch("PUT", "/v1/kv/large", LARGE);
  // This result would fit in no table.
  assert.equal(await write("huge", [INCREMENT, ...Array(6).fill(READING[1])]), "full");
  assert.equal(await finding(), null);

  let kept = 0;
  while ((await write(`k${kept}`, READING)) === "honoured") kept++;
  assert.equal(kept, 87);
  const bare = await agent.fetch("PUT", "/v1/txn", READING, { "x-consul-token": SecretID, "idempotency-key": "k" });
  assert.equal(bare.header("x-proconsul-idempotency"), "ignored");
  assert.equal(await write("other", READING, "root"), "honoured");

  const named = new RegExp(`table of idempotency keys \\w+ full.*${AccessorID} has 87 keys`);
  assert.equal(agent.platform.logs.filter((line) => named.test(JSON.stringify(line))).length, 1);
  assert.match(JSON.stringify(await finding()), named);
  await agent.advance(10_000);
  const { Counters } = (await agent.fetch("GET", "/v1/agent/metrics", undefined, root)).json();
  assert.equal(Counters.find(({ Name }: { Name: string }) => Name === "consul.idempotency.full")?.Sum, 2);
  await agent.advance(15 * 60_000);
  assert.deepEqual([await finding(), await write("again", READING)], [null, "honoured"]);
});

test("without ACLs, tokens still have their shares, and doctor at a client agent sees a full table", async (t) => {
  const cluster = await Cluster.startByJoin(3);
  t.after(() => Promise.all(cluster.nodes.map((node) => node.crash())));
  await cluster.untilLeaders();
  const client = await cluster.join("client");
  await cluster.advance(30_000);
  const write = async (key: number, token: string) => {
    const path = strict(`k${key}`, client.running!.agent.platform.wall());
    return (await cluster.run(client.fetch("PUT", path, READING, { "x-consul-token": token }))).status;
  };
  await cluster.run(client.fetch("PUT", "/v1/kv/large", LARGE));
  for (let key = 0; (await write(key, "a")) === 200;) key++;
  assert.equal(await write(0, "b"), 200);
  const facts = (await cluster.run(client.fetch("GET", "/v1/agent/doctor"))).json();
  assert.match(JSON.stringify(idempotencyKeys(facts)), /it holds 87 keys with 15.0 MiB of results\./);
});

test("after the leader's clock was a day ahead, the strict form works, also after a restore", async (t) => {
  const agent = await startTestAgent();
  t.after(() => agent.stop());
  const wall = agent.platform.wall.bind(agent.platform);
  let aheadMs = 0;
  t.mock.method(agent.platform, "wall", () => wall() + aheadMs);
  const write = async (path: string) => (await agent.fetch("PUT", path, [INCREMENT])).status;
  assert.equal(await write(strict("before", wall())), 200);
  aheadMs = DAY_MS;
  const ahead = strict("ahead", wall() + DAY_MS);
  assert.equal(await write(ahead), 200);
  aheadMs = 0;
  await agent.advance(70_000);
  assert.deepEqual([...agent.agent.server.state.rowsOf("idempotencyKeys")], []);
  assert.equal(await write(strict("after", wall())), 200);
  const { bytes } = await agent.fetch("GET", "/v1/snapshot");
  assert.equal((await agent.fetch("PUT", "/v1/snapshot", bytes)).status, 200);
  await agent.advance(1000);
  assert.equal(await write(strict("restored", wall())), 200);
  aheadMs = DAY_MS - 71_000;
  assert.equal(await write(ahead), 412);
  assert.equal((await agent.fetch("GET", "/v1/kv/n?raw")).text, "4");
});
