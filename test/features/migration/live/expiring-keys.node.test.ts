// TTLs, counters and strict idempotency keys during a migration. A relayed one would show at the fake Consul.
import assert from "node:assert/strict";
import { test } from "node:test";
import { migrationWrite } from "../../../../src/features/migration/actions.ts";
import { difference, rowsOf } from "../../../../src/features/migration/live/compare-rows.ts";
import { startMigration } from "../../../../src/features/migration/live/index.ts";
import { NO_MIGRATION } from "../../../../src/features/migration/live/leader-task.ts";
import { newRequest } from "../../../../src/rpc/request.ts";
import { utf8 } from "../../../../src/util/bytes.ts";
import { isBeyondConsul } from "../../../../src/features/migration/live/beyond-consul.ts";
import { Cluster, type Node } from "../../../server/cluster.ts";
import { ROOT, World } from "./world.ts";

const inTxn = (KV: object): [string, string] => ["/v1/txn", JSON.stringify([{ KV: { Key: "brief", ...KV } }])];
const WRITES: [target: string, body: string][] = [
  ["/v1/kv/brief?ttl=1h", "1"],
  ["/v1/kv/brief?dc=dc1&%74tl=1h", "1"],
  inTxn({ Verb: "set-expiring", Value: btoa("1"), TTL: "1h" }),
  inTxn({ Verb: "expire", TTL: "1h" }),
  inTxn({ Verb: "increment", By: 1 }),
  inTxn({ Verb: "cas-expiring", TTL: "1h", Key: "brief2" }),
  ["/v1/txn", '[{"KV":{"Verb":"set","Key":"brief3"}},{"kv":{"verb":"\\u0069ncrement","key":"brief","by":1}}]'],
];

/** What an agent of version 0.3.0 does with a write that the store has refused. */
const passOn = (w: World, node: Node, [target, body]: [string, string]) =>
  w.cluster.run(
    Promise.resolve(
      node.running!.agent.route.act(
        newRequest(migrationWrite, { method: "PUT", target, body: utf8(body) }, { token: ROOT, datacenter: "" }),
      ),
    ),
  );

async function assertRefused(w: World, phase: string): Promise<void> {
  for (const write of WRITES) {
    for (const node of [w.leader, w.follower, w.client]) {
      const { status, text } = await w.ask(node, "PUT", ...write);
      assert.match(`${status} ${text}`, /^501 Consul has no expiring keys/, `${phase} ${node.name} ${write}`);
    }
    await assert.rejects(passOn(w, w.client, write), { status: 501 });
  }
  for (const node of [w.leader, w.follower, w.client]) {
    const query = `once-key=k&once-start=${Math.floor(node.running!.agent.platform.wall())}`;
    assert.equal((await w.ask(node, "PUT", `/v1/once/kv/brief?${query}`, "1")).status, 412, `${phase} ${node.name}`);
  }
  assert.equal(w.phase, phase);
  assert.deepEqual(
    w.calls.filter(({ line }) => /brief|txn/.test(line)),
    [],
  );
  for (const { server } of [w.leader, w.consul]) assert.deepEqual(server.state.kvKeys("brief", "").value, []);
}

test("from `copy` until `done`, a TTL or an increment gets 501 at every agent, and never reaches Consul", async (t) => {
  const w = await World.start(t, { steps: ["copy"] });
  await assertRefused(w, "copy");
  await w.step("front");
  await assertRefused(w, "front");
  // The agents now go to Consul first.
  for (const node of [w.leader, w.follower, w.client]) await w.ok(node, "PUT", "/v1/kv/a", "front");
  await assertRefused(w, "front");
  for (const [step, request, during, after] of [
    ["switch", "GET /v1/snapshot", "switching", "lead"],
    ["back", "PUT /v1/snapshot", "returning", "front"],
  ] as const) {
    const stall = w.stall(request, "request", during);
    const reply = w.begin(step);
    await stall.reached();
    await assertRefused(w, during);
    stall.release();
    assert.equal((await w.cluster.run(reply)).status, 200);
    await assertRefused(w, after);
  }
  await w.ok(w.client, "PUT", "/v1/txn", [{ KV: { Verb: "set", Key: "a", Value: btoa("increment") } }]);
  assert.equal(await w.value(w.consul, "a"), "increment");
  await w.step("switch");
  await w.step("finish");
  for (const write of WRITES) await w.ok(w.client, "PUT", ...write);
  assert.equal(await passOn(w, w.client, WRITES[0]!), null);
});

test("a datacenter in a migration also refuses those that another one forwards", async (t) => {
  const calls: string[] = [];
  const cluster = await Cluster.federate(["dc1", "dc2"], 1, {
    migration: async (agent) =>
      startMigration(agent, async ({ target }) => {
        calls.push(target);
        return { status: 200, headers: {}, body: utf8("true") };
      }),
  });
  t.after(() => cluster.stop());
  const target = cluster.leaderOf("dc1")!;
  const origin = cluster.leaderOf("dc2")!;
  for (const [epoch, Phase] of (["copy", "front", "lead"] as const).entries()) {
    const record = { ...NO_MIGRATION, Phase, Epoch: epoch + 1 };
    const command = { type: "migration.set", epoch, record, minIndex: 0, raisesIndexes: false } as const;
    await cluster.run(Promise.resolve(target.server.writes.propose(command)));
    for (const [path, body] of WRITES) {
      const { status, text } = await cluster.run(
        origin.fetch("PUT", `${path}${path.includes("?") ? "&" : "?"}dc=dc1`, body),
      );
      assert.match(`${status} ${text}`, /^501 Consul has no expiring keys/, `${Phase} ${path} ${body}`);
    }
  }
  assert.deepEqual(
    calls.filter((each) => /brief|txn/.test(each)),
    [],
  );
});

test("earlier expiring keys are data of its own, which the copy deletes", async (t) => {
  const w = await World.start(t, { steps: [] });
  for (const key of ["a", "login"]) await w.ok(w.client, "PUT", `/v1/kv/${key}?ttl=1h`, "old");
  const pause = async (): Promise<void> => {};
  const ours = await rowsOf(w.leader.server.state, pause);
  const lasting = { ...ours, kv: ours.kv.map(({ ExpiresAtMs: _deadline, ...entry }) => entry) };
  assert.equal((await difference(ours, lasting, pause)).length, 2);
  await w.refused("copy", /data of its own/);
  await w.ok(w.leader, "PUT", "/v1/operator/migration/copy?ignore=own-data");
  const { state } = w.leader.server;
  assert.deepEqual([state.kvKeys("", "").value, state.kvExpiringCount], [["a"], 0]);
});

test("`back` counts the expiring keys that a restore has brought, and leaves them out", async (t) => {
  const w = await World.start(t, { steps: [] });
  await w.ok(w.client, "PUT", "/v1/kv/login?ttl=1h", "1");
  const snapshot = (await w.ok(w.leader, "GET", "/v1/snapshot")).bytes;
  await w.ok(w.leader, "PUT", "/v1/operator/migration/copy?ignore=own-data");
  for (const step of ["front", "switch"]) await w.step(step);
  await w.ok(w.leader, "PUT", "/v1/snapshot", snapshot);
  await w.ok(w.client, "PUT", "/v1/kv/a", "new");
  await w.refused("back", /^this Consul cannot hold some records: expiring keys: 1\. Use -ignore=records /);
  await w.ok(w.leader, "PUT", "/v1/operator/migration/back?ignore=records");
  assert.deepEqual([w.phase, w.consul.server.state.kvKeys("", "").value], ["front", ["a"]]);
});

test("Consul gets a lock's ttl, which it ignores as we do, but no other TTL under any name", () => {
  const queries = ["ttl=1h&acquire=s", "ttl=&release=s", "cas=0", "ttl=", "EX=60"];
  assert.deepEqual(
    queries.filter((query) => isBeyondConsul({ method: "PUT", target: `/v1/kv/a?${query}` })),
    ["ttl=", "EX=60"],
  );
});
