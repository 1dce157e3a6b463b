// Maintenance at another agent, which must never learn the request's token.
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { memberMaintenance } from "../../../src/agent/actions/remote-maintenance.ts";
import { createAgent } from "../../../src/index.ts";
import { callAction } from "../../../src/rpc/forward/forward-request.ts";
import { askedBy, newRequest } from "../../../src/rpc/request.ts";
import { Cluster, type ClusterOptions, type Node } from "../../server/cluster.ts";
import { testConfig } from "../../support/agent.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";
import { aclOn, type Api, as, manage, newToken, ROOT } from "../acl/fixture.ts";

const released = await releasedMaker();
const { timings } = testConfig({});
const SYNC_MS = 2000;
const AGENT = "0a000000-0000-4000-8000-000000000001";
const WEB = 'service "web" { policy = "write" }';
const NODES = 'node_prefix "" { policy = "write" }';
const api = (node: Node): Api => ({ fetch: (...request) => node.cluster.run(node.fetch(...request)) });

/** Three servers, and a member with the service `web`. Requests go to a follower. */
async function scene(t: TestContext, agentToken: string, options: ClusterOptions = {}) {
  const cluster = await Cluster.start(3, {
    configOf: ({ kind }) => ({
      dataDir: "data",
      timings: { ...timings, antiEntropyIntervalMs: SYNC_MS },
      acl: kind === "server" ? aclOn() : aclOn({}, { agent: agentToken, initialManagement: "" }),
    }),
    ...options,
  });
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  const follower = cluster.nodes.find((node) => node !== leader)!;
  await newToken(api(leader), `${NODES} service_prefix "" { policy = "read" }`, { SecretID: AGENT });
  const app = await newToken(api(leader), WEB);
  const admin = await newToken(api(leader), `${WEB} ${NODES}`);
  const member = await cluster.join("client");
  const { state } = leader.server;
  await cluster.until(() => state.nodeNamed(member.name) !== null, "the member has joined");
  await api(member).fetch("PUT", "/v1/agent/service/register", { Name: "web" }, as(app.secret));
  await cluster.until(() => state.instance(member.name, "web") !== null, "web is registered");

  // Without a gossip key, calls are plain.
  let received = "";
  const carry = cluster.carry.bind(cluster);
  cluster.carry = (sender, address, path, bytes, timeoutMs) => {
    if (address.startsWith(`${member.host}:`)) received += Buffer.from(bytes).toString("latin1");
    return carry(sender, address, path, bytes, timeoutMs);
  };
  const assertUnknown = async (): Promise<void> => {
    const names = await member.blobs.list("");
    const files = await Promise.all(names.map(async (name) => Buffer.from((await member.blobs.read(name))!)));
    assert.ok(files.join().includes(app.secret), "this is where tokens are stored");
    assert.ok(!files.join().includes(admin.secret), "the token is on the member's disk");
    assert.ok(received.includes("member."), "this is where calls are seen");
    assert.ok(!received.includes(admin.secret), "the token was sent to the member");
  };
  const set = (path: string, enable: boolean, token = admin.secret) =>
    api(follower).fetch("PUT", `/v1/agent/${path}?enable=${enable}&reason=odd&node=${member.name}`, "", as(token));
  const inCatalog = (id: string): string | undefined => state.check(member.name, id).value?.Notes;
  return { cluster, leader, follower, member, app, admin, set, inCatalog, assertUnknown };
}

const MODES = [
  ["maintenance", "_node_maintenance"],
  ["service/maintenance/web", "_service_maintenance:web"],
] as const;

for (const agentToken of [AGENT, ""])
  for (const isAppTokenValid of [true, false])
    test(`maintenance needs no token at a member ${agentToken ? "with" : "without"} an agent token, whose app's is ${isAppTokenValid ? "valid" : "deleted"}`, async (t) => {
      const { cluster, leader, member, app, set, inCatalog, assertUnknown } = await scene(t, agentToken);
      if (!isAppTokenValid) await app.delete();
      for (const enable of [true, false])
        for (const [path, id] of MODES) {
          const { status, text } = await set(path, enable);
          assert.equal(status, 200, text);
          await assertUnknown();
          // Full syncs leave it so.
          for (const ms of [100, 3 * SYNC_MS]) {
            await cluster.advance(ms);
            assert.equal(inCatalog(id), enable ? "odd" : undefined, id);
            assert.equal(member.running!.agent.local.state.checks.has(id), enable);
            assert.ok(leader.server.state.instance(member.name, "web"));
          }
        }
    });

test("a member brings its maintenance back into the catalog with its own tokens, also after a restart", async (t) => {
  const { cluster, leader, member, set, inCatalog } = await scene(t, AGENT);
  for (const [path] of MODES) await set(path, true);
  await member.crash();
  await manage(api(leader), "PUT", "catalog/deregister", { Node: member.name });
  await member.restart();
  await cluster.until(() => MODES.every(([, id]) => inCatalog(id) === "odd"), "both are back", 150_000);
});

test("a ticket is good once, for its own change, at a server that gave it out", async (t) => {
  const { cluster, leader, follower, member, set, inCatalog } = await scene(t, AGENT);
  const other = await cluster.join("client");
  await cluster.advance(5000);
  type Call = Parameters<typeof memberMaintenance.run>[1];
  const present = (to: Node, call: Call): Promise<void> => {
    const { memberClient: client } = leader.running!.agent.network;
    const target = { client, peer: { id: to.id, address: to.serfAddress }, leaderOnly: false, holdMs: 0 };
    return callAction(target, newRequest(memberMaintenance, call, askedBy(ROOT)));
  };
  const outcomes: string[] = [];
  const { memberActions } = member.running!.agent.network;
  memberActions.set(memberMaintenance.name, {
    ...memberMaintenance,
    async run(_agent, call: Call) {
      memberActions.set(memberMaintenance.name, memberMaintenance);
      const changes = [{ ticket: "0" }, { server: leader.id }, { server: member.id }, { enable: false }, { id: "web" }];
      const attempts: [Node, Call][] = [
        ...[...changes, { reason: "" }].map((change): [Node, Call] => [member, { ...call, ...change }]),
        [other, call],
        [other, { ...call, node: other.name }],
        [member, call],
        [member, call],
      ];
      assert.equal(call.server, follower.id);
      for (const attempt of attempts)
        outcomes.push(
          await present(...attempt).then(
            () => "done",
            ({ code }) => code,
          ),
        );
    },
  });
  assert.equal((await set("maintenance", true)).status, 200);
  assert.deepEqual(outcomes, [...Array.from({ length: 8 }, () => "refused"), "done", "refused"]);
  assert.deepEqual([inCatalog("_node_maintenance"), inCatalog("_service_maintenance:web")], ["odd", undefined]);
  assert.equal(other.running!.agent.local.state.checks.size, 0);
});

test("the token needs the right to the service that the member has under that ID, whatever the catalog says", async (t) => {
  const { leader, member, set } = await scene(t, AGENT);
  const { secret } = await newToken(api(leader), 'service "mine" { policy = "write" }');
  const Service = { ID: "web", Service: "mine" };
  await manage(api(leader), "PUT", "catalog/register", { Node: member.name, SkipNodeUpdate: true, Service });
  await leader.cluster.untilEqual();
  const { status, text } = await set("service/maintenance/web", true, secret);
  assert.equal(status, 403);
  assert.match(text, /service:write' on "web"/);
});

test("maintenance at a member works without a leader, and reaches the catalog afterwards", async (t) => {
  const { cluster, follower, member, set } = await scene(t, AGENT);
  const others = cluster.servers.filter((node) => node !== follower);
  for (const node of others) await node.crash();
  assert.equal((await set("maintenance", true)).status, 200);
  for (const node of others) await node.restart();
  await cluster.until(() => !!follower.server.state.check(member.name, "_node_maintenance").value, "synced", 150_000);
});

test("a member of 0.8.0 gets no token, and the error names the command to run there", async (t) => {
  const makerOf = ({ kind }: Node) => (kind === "server" ? createAgent : released);
  const { set, inCatalog, assertUnknown } = await scene(t, AGENT, { makerOf });
  for (const [path, id] of MODES) {
    const { status, text } = await set(path, true);
    assert.deepEqual([status, inCatalog(id)], [501, undefined]);
    assert.match(text, /older version.*Run "proconsul maint" on that node/);
  }
  await assertUnknown();
});
