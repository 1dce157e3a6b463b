// Tokens across agents: followers, client agents and their caches, a secondary datacenter, and turning ACLs on and off.
import assert from "node:assert/strict";
import { encode } from "dns-packet";
import { test } from "node:test";
import { fetchToken } from "../../../src/agent/acl/token-calls.ts";
import type { AclConfig } from "../../../src/config/config-types.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { testConfig } from "../../support/agent.ts";
import {
  aclOn,
  type Api,
  as,
  manage,
  newToken,
  nextMessage,
  openStream,
  READ_AGENT,
  readKeys,
  RECOVERY,
  ROOT,
  statusOf,
} from "./fixture.ts";

const TTL_MS = 2000;
const READ_WEB = 'service "web" { policy = "read" }\nnode_prefix "" { policy = "read" }';
const api = (node: Node): Api => ({ fetch: (...request) => node.cluster.run(node.fetch(...request)) });
const hasLogged = (node: Node, part: string): boolean => node.logs.some(({ message }) => message.includes(part));

async function serverAndClient(acl: Partial<AclConfig> = {}) {
  const dns = { ...testConfig({}).dns, useCache: true };
  const cluster = await Cluster.start(1, { config: { dns, acl: aclOn({ tokenTtlMs: TTL_MS, ...acl }) } });
  const server = await cluster.untilLeader();
  const client = await cluster.join("client");
  await manage(api(client), "PUT", "kv/a", "1");
  const self = (token: string): Promise<number> => statusOf(api(client), "agent/self", token);
  return { cluster, server, client, self };
}

test("a follower accepts a token that the leader has only just created", async () => {
  const cluster = await Cluster.start(3, { config: { acl: aclOn() } });
  const leader = await cluster.untilLeader();
  const follower = cluster.nodes.find((node) => node !== leader) as Node;
  await manage(api(follower), "PUT", "kv/a", "1");
  for (const path of ["kv/a?stale", "kv/a", "agent/self"]) {
    const { secret } = await newToken(api(leader), `${readKeys("")}\n${READ_AGENT}`);
    assert.equal(follower.server.state.aclTokenBySecret(secret).value, null);
    assert.equal(await statusOf(api(follower), path, secret), 200);
  }
  await cluster.stop();
});

test("a client agent fetches a token once, and caches it for the shortest TTL", async (t) => {
  const { cluster, server, client, self } = await serverAndClient({ tokenTtlMs: 60_000, policyTtlMs: TTL_MS });
  const token = await newToken(api(server), READ_AGENT);
  const { mock } = t.mock.method(server.running!.agent.route, "act");
  for (const secret of [token.secret, "wrong", token.secret, "wrong"])
    await cluster.run(Promise.all([1, 2, 3].map(() => statusOf(client, "agent/self", secret))));
  assert.equal(mock.callCount(), 2);
  await manage(api(server), "PUT", "acl/role", { Name: "r", Policies: [{ Name: token.policy }] });
  const byRole = await newToken(api(server), "", { Roles: [{ Name: "r" }] });
  assert.equal(await self(byRole.secret), 200);
  const monitor = await openStream(client.running!, "agent/monitor?loglevel=error", token.secret);
  await token.setRules("");
  assert.deepEqual([await self(token.secret), await self(byRole.secret)], [200, 403]);
  await cluster.run(monitor.closed, TTL_MS + 100);
  assert.equal(await self(token.secret), 403);
  await cluster.stop();
});

for (const [downPolicy, used, unseen] of [
  ["extend-cache", 200, 403],
  ["async-cache", 200, 403],
  ["deny", 403, 403],
  ["allow", 200, 200],
] as const)
  test(`a client agent without servers obeys down_policy ${downPolicy}`, async () => {
    const { cluster, server, self } = await serverAndClient({ downPolicy });
    const token = await newToken(api(server), READ_AGENT);
    const expiring = await newToken(api(server), READ_AGENT, { ExpirationTTL: "1m" });
    assert.deepEqual([await self(token.secret), await self(expiring.secret), await self("wrong")], [200, 200, 403]);
    await server.crash();
    await cluster.advance(TTL_MS);
    const before = cluster.nowMs;
    assert.equal(await self(token.secret), used);
    assert.equal(cluster.nowMs === before, downPolicy === "async-cache");
    assert.deepEqual(
      [await self(ROOT), await self(""), await self("wrong"), await self(RECOVERY)],
      [unseen, unseen, 403, 200],
    );
    await cluster.advance(60_000);
    assert.deepEqual([await self(token.secret), await self(expiring.secret)], [used, 403]);
    await cluster.stop();
  });

test("a client agent's cached HTTP and DNS answers reflect a changed or deleted token", async () => {
  const { cluster, server, client } = await serverAndClient();
  await manage(api(server), "PUT", "catalog/register", { Node: "m", Address: "10.9.9.9", Service: { Service: "web" } });
  await manage(api(server), "POST", "query", { Name: "q", Service: { Service: "web" } });
  const token = await newToken(api(server), READ_WEB);
  await manage(api(client), "PUT", "agent/token/dns", { Token: token.secret });
  const shown = async (): Promise<number> => {
    await cluster.advance(TTL_MS);
    let count = 0;
    for (const path of ["health/service/web", "query/q/execute"])
      count += Number(
        (await api(client).fetch("GET", `/v1/${path}?cached`, undefined, as(token.secret))).text.includes("10.9.9.9"),
      );
    for (const name of ["web.service.consul", "q.query.consul"]) {
      const packet = encode({ type: "query", questions: [{ type: "A", class: "IN", name }] });
      // Byte 7 of the header counts the answers.
      count += (await cluster.run(Promise.resolve(client.running!.dns(packet, "udp", "127.0.0.1"))))![7]!;
    }
    return count;
  };
  assert.equal(await shown(), 4);
  await token.setRules("");
  assert.equal(await shown(), 0);
  await token.setRules(READ_WEB);
  assert.equal(await shown(), 4);
  const index = (await manage(api(server), "GET", "health/service/web")).header("x-consul-index");
  const blocked = statusOf(client, `health/service/web?cached&index=${index}`, token.secret);
  await cluster.advance(100);
  await token.delete();
  assert.equal(await cluster.run(blocked, 100), 403);
  assert.equal(await shown(), 0);
  await manage(api(client), "GET", "health/service/web?cached");
  await server.crash();
  await cluster.advance(TTL_MS);
  await manage(api(client), "GET", "health/service/web?cached");
  await cluster.stop();
});

test("CVE-2020-13170: a secondary datacenter resolves the primary's global tokens but not its local tokens", async () => {
  const cluster = await Cluster.federate(["dc1", "dc2"], 1, {
    configOf: ({ name }) => ({ primaryDatacenter: "dc1", acl: aclOn({ tokenTtlMs: TTL_MS }, { agentRecovery: name }) }),
  });
  const [primary, secondary] = cluster.nodes as [Node, Node];
  const client = await cluster.join("client", "dc2");
  for (const path of ["a", "b", "a?dc=dc1", "b?dc=dc1"]) await manage(api(client), "PUT", `kv/${path}`, "1");
  const local = await newToken(api(primary), READ_AGENT, { Local: true });
  for (const node of cluster.nodes)
    for (const secret of [local.secret, primary.name])
      assert.equal(await statusOf(api(node), "agent/self", secret), node === primary ? 200 : 403);

  const token = await newToken(api(primary), readKeys("a"), { Description: "private" });
  const resolved = JSON.stringify(await cluster.run(fetchToken(client.running!.agent.route, token.secret, "")));
  assert.deepEqual(
    [token.policy, token.secret, "private", "agent_prefix"].map((part) => resolved.includes(part)),
    [true, false, false, false],
  );
  const explained = await manage(api(client), "POST", `acl/explain?accessor=${token.accessor}`, [
    { Resource: "key", Segment: "a", Access: "read" },
  ]);
  assert.equal(explained.json()[0].Allow, true);

  const readers = await cluster.run(
    Promise.all(["dc1", "dc2"].map((dc) => openStream(client.running!, `watch/kv/?recurse&dc=${dc}`, token.secret))),
  );
  const expect = async (wanted: string): Promise<void> => {
    for (const reader of readers) assert.equal((await cluster.run(nextMessage(reader), TTL_MS + 1100)).shown, wanted);
  };
  await expect("state a");
  await token.setRules(readKeys("b"));
  await expect("compacted");
  await expect("state b");
  await token.delete();
  await expect("end");

  cluster.cutLink("dc1", "dc2");
  await cluster.advance(TTL_MS);
  assert.equal(await statusOf(api(secondary), "kv/a", ROOT), 200);
  await cluster.stop();
});

test("ACLs can be turned on, off and on again in a running datacenter", async () => {
  const enabled = new Set<string>();
  const cluster = await Cluster.start(3, { configOf: ({ name }) => ({ acl: aclOn({ enabled: enabled.has(name) }) }) });
  const leader = await cluster.untilLeader();
  const follower = cluster.nodes.find((node) => node !== leader) as Node;
  const client = await cluster.join("client");
  const turn = async (isOn: boolean, nodes: readonly Node[]): Promise<void> => {
    for (const node of nodes) {
      if (isOn) enabled.add(node.name);
      else enabled.delete(node.name);
      await node.crash();
      await node.restart();
      await cluster.untilLeader();
      await cluster.untilEqual();
    }
  };
  const read = (token: string): Promise<number> => statusOf(api(client), "kv/a", token);
  await manage(api(client), "PUT", "kv/a", "1");

  await turn(true, [client]);
  assert.equal(await statusOf(api(client), "agent/self", ROOT), 403);
  assert.ok(hasLogged(client, "NOT ACTIVE on a server"));
  await turn(true, [follower]);
  assert.equal(await statusOf(api(follower), "kv/a", ROOT), 403);
  assert.equal((await api(follower).fetch("PUT", "/v1/kv/a", "2")).status, 403);
  assert.ok(hasLogged(follower, "Set acl.enabled on the leader too"));
  assert.equal(await statusOf(api(follower), "operator/raft/configuration", ROOT), 200);
  assert.equal(await statusOf(api(follower), "operator/raft/configuration", ""), 403);

  await turn(true, cluster.servers);
  const { secret } = await newToken(api(client), readKeys("a"));
  assert.deepEqual([await read(secret), await read("")], [200, 403]);
  await turn(false, cluster.nodes);
  assert.deepEqual([await read("wrong"), await read("")], [200, 200]);
  await turn(true, cluster.nodes);
  assert.deepEqual([await read(secret), await read("")], [200, 403]);
  await cluster.stop();
});

test("a client agent does not cache oversized tokens or queries", async (t) => {
  const { cluster, server, client, self } = await serverAndClient();
  const long = "x".repeat(20_000);
  const { mock } = t.mock.method(server.running!.agent.route, "act");
  assert.deepEqual([await self(long), mock.callCount()], [403, 0]);
  const { blocked } = server.server;
  for (const _ of [1, 2]) assert.equal(await statusOf(api(client), `health/service/${long}?cached`, ""), 200);
  await manage(api(client), "PUT", "kv/a", "2");
  assert.equal(server.server.blocked, blocked);
  await cluster.stop();
});
