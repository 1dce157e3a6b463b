// URLs that belong to the datacenter.
import assert from "node:assert/strict";
import { test } from "node:test";
import { writeConsulState } from "../../../src/features/migration/consul/rows-to-snapshot.ts";
import { readConsulState } from "../../../src/features/migration/consul/snapshot-to-rows.ts";
import { leftOutLines } from "../../../src/util/print-left-out.ts";
import { registerUrl, sendUrl } from "../../../src/client/discovery/url-service.ts";
import { ClientError, type Transport } from "../../../src/client/transport.ts";
import { makeConfiguration } from "../../../src/raft/configuration.ts";
import { datacenter, SECRET, URL, WITH_SECRET } from "./datacenter.ts";

const PASSING = ["proconsul-urls passing"];
const CRITICAL = ["proconsul-urls critical"];
const SERVICE = 'service "api" { policy = "write" }\n';
const NODE = 'node "proconsul-urls" { policy = "write" }\n';

test("a URL's failure and recovery reach DNS while each server dies in turn", async (t) => {
  const { cluster, first, web, add, isInDns } = await datacenter(t, 3);
  await add(first, { Check: { Interval: "2s" } });
  await cluster.advance(500);
  // The leader goes first, and then whoever has not died yet.
  for (const left = new Set(cluster.servers); left.size > 0;) {
    const leader = await cluster.untilLeader();
    const victim = left.has(leader) ? leader : [...left][0]!;
    left.delete(victim);
    const others = cluster.servers.filter((each) => each !== victim);
    await victim.crash();
    for (let tick = 0; tick < 60; tick++) {
      for (const each of others) assert.ok(await isInDns(each), `${victim.name} died, and ${each.name} lost the URL`);
      await cluster.advance(250);
    }
    for (const status of [500, 200]) {
      web.status = status;
      await cluster.advance(2500);
      for (const each of others) assert.equal(await isInDns(each), status === 200);
    }
    await add(others[0]!, { Check: { Interval: "2s" } });
    await victim.restart();
    await cluster.advance(15_000);
  }
  await cluster.untilEqual();
  web.calls.length = 0;
  await cluster.advance(10_000);
  assert.deepEqual(new Set(web.calls.map(({ by }) => by)), new Set([cluster.leader!.name]));
  assert.equal(web.calls.length, 5);
});

test("a new leader checks soon whatever the interval, and goes on with the thresholds", async (t) => {
  const { cluster, first, web, add, instances } = await datacenter(t, 1);
  await add(first, { Check: { Interval: "1h", FailuresBeforeCritical: 2 } });
  await add(first, { ID: "api-2", Check: { Interval: "1h" } });
  await cluster.advance(100);
  assert.deepEqual(await instances(), [...PASSING, ...PASSING]);
  await first.crash();
  web.status = 500;
  await first.restart();
  await cluster.untilLeader();
  await cluster.advance(5100);
  assert.deepEqual(await instances(), [...PASSING, ...CRITICAL]);
  assert.equal(web.calls.length, 4);
});

test("a URL outlives its token, its agent and the reaping of members, and any agent removes it", async (t) => {
  const dc = await datacenter(t, 1, { hasAcls: true, reconnectTimeoutMs: 60_000 });
  const { cluster, first, web, ok, send } = dc;
  const own = await dc.client();
  const other = await dc.client();
  const { SecretID, AccessorID } = await dc.token(SERVICE + NODE);
  assert.equal(await dc.add(own, { token: SecretID }), "");
  await ok(first, `DELETE acl/token/${AccessorID}`);
  await own.crash();
  const weak = (await dc.token(SERVICE)).SecretID;
  const Check = { CheckID: "serfHealth", ServiceID: "api-1", Status: "passing" };
  await ok(first, "PUT catalog/register", { Node: "proconsul-urls", SkipNodeUpdate: true, Check }, weak);
  await cluster.advance(200_000);
  await ok(first, "PUT catalog/deregister", { Node: "proconsul-urls", CheckID: "serfHealth" });
  assert.deepEqual(await dc.instances(), PASSING);
  web.status = 500;
  await cluster.advance(10_100);
  assert.deepEqual(await dc.instances(), CRITICAL);

  const reader = (await dc.token('service "api" { policy = "read" }')).SecretID;
  for (const token of [reader, ""])
    assert.equal((await send(other, "PUT agent/service/deregister/api-1", "", token)).status, 403);
  await ok(other, "PUT agent/service/deregister/api-1", "", weak);
  assert.equal((await send(other, "PUT agent/service/deregister/api-1")).status, 404);
  assert.equal((await ok(first, "GET catalog/node/proconsul-urls")).json(), null);
  web.calls.length = 0;
  await cluster.advance(30_000);
  assert.deepEqual([web.calls, first.server.state.urlChecks()], [[], []]);
});

test("headers are sent, and no lesser right reads them or sends them elsewhere", async (t) => {
  const dc = await datacenter(t, 1, { hasAcls: true });
  const { cluster, first, web, ok } = dc;
  await dc.add(first, WITH_SECRET);
  await cluster.advance(100);
  assert.deepEqual(web.calls, [{ by: "s1", url: `${URL}/`, authorization: `Bearer ${SECRET}` }]);
  const [check] = (await ok(first, "GET health/checks/api")).json();
  assert.match(check.Output, /you sent \*\*\*$/);
  assert.ok(!JSON.stringify([check, first.logs]).includes(SECRET));

  const weak = (await dc.token(SERVICE)).SecretID;
  const Definition = { HTTP: "http://192.0.2.66/", Interval: "1s" };
  const Service = { ID: "api-1", Service: "api", Address: "192.0.2.66" };
  const Checks = [
    { ...check, Definition, Status: "critical" },
    { CheckID: "b", ServiceID: "api-1", Definition, Status: "passing" },
  ];
  await ok(first, "PUT catalog/register", { Node: "proconsul-urls", SkipNodeUpdate: true, Service, Checks }, weak);
  await cluster.advance(30_000);
  assert.deepEqual(new Set(web.calls.map(({ url }) => url)), new Set([`${URL}/`]));
  assert.deepEqual(await dc.instances(), ["proconsul-urls passing,passing"]);

  for (const token of [(await dc.token(SERVICE + NODE)).SecretID, weak]) {
    await dc.add(first, WITH_SECRET);
    await dc.add(first, { url: "http://192.0.2.66", token });
    web.calls.length = 0;
    await cluster.advance(11_000);
    assert.deepEqual(
      new Set(web.calls.map((each) => `${each.url} ${each.authorization}`)),
      new Set(["http://192.0.2.66/ null"]),
    );
  }
});

test("the agent keeps what the servers may not or cannot check", async (t) => {
  const dc = await datacenter(t, 1, { hasAcls: true });
  const { cluster, first, add } = dc;
  const client = await dc.client();
  const stays = async (at: typeof first, given: Parameters<typeof add>[1], why: RegExp): Promise<void> => {
    assert.match(await add(at, given), why);
    await cluster.advance(11_000);
    assert.deepEqual(await dc.instances(), [`${at.name} passing`]);
    await dc.ok(at, "PUT agent/service/deregister/api-1");
  };
  await stays(client, { token: (await dc.token(SERVICE)).SecretID }, /lacks node:write on "proconsul-urls"/);
  for (const host of ["127.0.0.1", "localhost", "a.localhost", "[::1]", "127.1", "[::ffff:127.0.0.1]"])
    await stays(client, { url: `http://${host}:81` }, /this machine/);
  await stays(first, { url: "http://127.0.0.1:81" }, /this machine/);
  await stays(client, { query: "" }, /^$/);
  await stays(client, { Check: { Header: { a: ["x".repeat(20_000)] } } }, /limits/);
  await stays(client, { Check: { CheckID: "_service_maintenance:api-2" } }, /has its ID/);
  await add(first);
  await stays(client, { url: "http://127.0.0.1:81", query: "?prefer-servers&take-over" }, /this machine/);
  const body = { Name: "api", Address: "192.0.2.7", Check: { TTL: "1s" } };
  assert.equal((await dc.send(client, "PUT catalog/register-url", body)).status, 409);
  const onlyNode = (await dc.token(NODE)).SecretID;
  await assert.rejects(add(client, { token: onlyNode }), /Permission denied/);
});

test("below format 6 the agent keeps a URL", async (t) => {
  const { cluster, first, add, instances, send } = await datacenter(t, 1, { config: { maxFormatVersion: 5 } });
  assert.match(await add(first), /below format version 6/);
  await cluster.advance(11_000);
  assert.deepEqual(await instances(), ["s1 passing"]);
  assert.equal((await send(first, "PUT agent/service/deregister/other")).status, 404);
});

test("the servers run 200 checks a second at most, and none more often than once a second", async (t) => {
  const { cluster, first, web, add } = await datacenter(t, 1);
  const Check = { Interval: "1ms" };
  for (let at = 0; at < 200; at++) assert.equal(await add(first, { ID: `api-${at}`, Check }), "");
  await cluster.advance(500);
  assert.equal(web.calls.length, 200);
  assert.equal(await add(first, { ID: "api-0", Check }), "");
  assert.match(await add(first, { ID: "more" }), /limits/);
});

test("a URL that an agent has moves to the datacenter without a gap or a lasting duplicate", async (t) => {
  const dc = await datacenter(t, 1);
  const { cluster, first, add, instances } = dc;
  const client = await dc.client();
  for (const at of [first, client]) await add(at, { query: "" });
  await cluster.advance(11_000);
  await add(first);
  assert.ok((await instances()).includes(PASSING[0]!));
  await cluster.advance(130_000);
  assert.deepEqual(await instances(), PASSING);
  assert.deepEqual((await dc.ok(client, "GET agent/services")).json(), {});
});

test("a caller with fewer rights takes a URL back to a client agent, with its health", async (t) => {
  const dc = await datacenter(t, 1, { hasAcls: true });
  const client = await dc.client();
  await dc.add(dc.first, { Check: { Interval: "1h" } });
  await dc.cluster.advance(100);
  await dc.add(client, { Check: { Interval: "1h" }, token: (await dc.token(SERVICE)).SecretID });
  await dc.cluster.advance(100);
  assert.deepEqual(await dc.instances(), [`${client.name} passing`]);
});

test("machines that use one ID for their own URLs do not replace each other", async (t) => {
  const dc = await datacenter(t, 1);
  const a = await dc.client();
  const b = await dc.client();
  await dc.add(a);
  assert.match(await dc.add(b, { url: "http://192.0.2.8" }), /has its ID/);
  assert.equal(await dc.add(a, { url: "http://192.0.2.9" }), "");
  await dc.cluster.advance(130_000);
  assert.deepEqual(await dc.instances(), [`${b.name} passing`, ...PASSING]);
  await dc.ok(b, "PUT agent/service/deregister/api-1");
  await dc.cluster.advance(1000);
  assert.deepEqual(await dc.instances(), PASSING);
});

test("any agent shows a URL and sets its maintenance, which outlasts a new registration", async (t) => {
  const dc = await datacenter(t, 1);
  const { cluster, first, ok } = dc;
  const client = await dc.client();
  await dc.add(first);
  const { ContentHash } = (await ok(client, "GET agent/service/api-1")).json();
  const changed = client.fetch("GET", `/v1/agent/service/api-1?hash=${ContentHash}`);
  await ok(client, "PUT agent/service/maintenance/api-1?enable=true&reason=why");
  await dc.add(first, { Tags: ["new"] });
  assert.deepEqual((await cluster.run(changed)).json().Tags, ["new"]);
  await cluster.advance(11_000);
  assert.equal(await dc.isInDns(first), false);
  await ok(client, "PUT agent/service/maintenance/api-1?enable=false&node=proconsul-urls");
  assert.equal(await dc.isInDns(first), true);
});

test("a URL that stays critical is removed if it asks for that", async (t) => {
  const { cluster, first, web, add, instances } = await datacenter(t, 1);
  web.status = 500;
  await add(first, { Check: { DeregisterCriticalServiceAfter: "1m" } });
  await cluster.advance(55_000);
  assert.deepEqual(await instances(), CRITICAL);
  await cluster.advance(40_000);
  assert.deepEqual(await instances(), []);
});

test("a snapshot keeps a check whole, and a cluster that starts from a copy calls the URL only after a hand-over", async (t) => {
  const dc = await datacenter(t, 1);
  await dc.add(dc.first, WITH_SECRET);
  await dc.cluster.advance(100);
  const { bytes } = await dc.ok(dc.first, "GET snapshot");
  await dc.ok(dc.first, "PUT agent/service/deregister/api-1");
  dc.web.calls.length = 0;
  await dc.ok(dc.first, "PUT snapshot", bytes);
  await dc.cluster.advance(5100);
  assert.equal(dc.web.calls[0]?.authorization, `Bearer ${SECRET}`);

  const copy = await datacenter(t, 1);
  await copy.first.crash();
  copy.first.wipe();
  copy.first.renew();
  await copy.first.start(makeConfiguration([{ id: copy.first.id, address: copy.first.address, voter: true }], "copy"));
  await copy.cluster.untilLeader();
  // As in a rehearsal, the rows name another cluster, and this one has seen no restore.
  const rehearse = async (): Promise<void> => {
    for (const cluster of ["", "original"])
      await copy.cluster.run(copy.first.server.write({ type: "url.hand-over", cluster }));
    copy.web.calls.length = 0;
  };
  await copy.cluster.advance(3000);
  await copy.add(copy.first);
  await rehearse();
  await copy.cluster.advance(30_000);
  assert.deepEqual([copy.web.calls, await copy.instances()], [[], CRITICAL]);
  assert.match((await copy.ok(copy.first, "GET health/checks/api")).json()[0].Output, /Register it again/);
  await copy.add(copy.first);
  await copy.cluster.advance(100);
  assert.deepEqual(await copy.instances(), PASSING);

  // A rebuild releases the checks, and the new cluster claims them.
  await rehearse();
  await copy.cluster.run(copy.first.server.write({ type: "url.hand-over", cluster: "" }));
  await copy.first.crash();
  await copy.first.restart();
  await copy.cluster.advance(15_000);
  assert.deepEqual(await copy.instances(), PASSING);
  assert.equal(copy.first.server.state.urlChecks()[0]!.Cluster, copy.first.server.group.cluster);
});

test("a secondary datacenter checks its own URLs, and no other does", async (t) => {
  const { cluster, web, add, ok, first } = await datacenter(t, 1);
  await cluster.start("dc2", 1);
  await cluster.untilLeaders();
  await cluster.untilFederated();
  await add(cluster.serversOf("dc2")[0]!);
  await cluster.advance(11_000);
  assert.deepEqual(new Set(web.calls.map(({ by }) => by)), new Set(["s2"]));
  assert.equal((await ok(first, "GET health/service/api?passing&dc=dc2")).json().length, 1);
  assert.equal((await ok(first, "GET health/service/api")).json().length, 0);
});

test("a client with several addresses needs its first only for a URL that the servers do not take", async () => {
  for (const [status, expected] of [
    [200, 1],
    [404, 2],
    [409, 2],
    [500, 0],
  ] as const) {
    const paths: string[] = [];
    const ask = async ({ path }: { path: string }) => {
      if (paths.push(path) === 1 && status !== 200)
        throw Object.assign(Object.create(ClientError.prototype), { status });
      return { response: new Response() };
    };
    const registering = registerUrl(sendUrl({ ask } as unknown as Transport, true), "api", URL);
    await (expected === 0 ? assert.rejects(registering) : registering);
    assert.deepEqual(paths, ["catalog/register-url", "agent/service/register"].slice(0, expected || 1));
  }
});

test("a snapshot for Consul lists a URL, and leaves out its instance, which nobody would check", async (t) => {
  const dc = await datacenter(t, 1);
  await dc.add(dc.first);
  await dc.add(dc.first, { ID: "api-2", query: "" });
  await dc.cluster.advance(11_000);
  const { state, leftOut } = await writeConsulState(dc.first.server.state.snapshot());
  assert.match(leftOutLines(leftOut).join(), /^URLs that the servers check.*: 1 \("api-1"\)$/);
  const { rows } = await readConsulState(state);
  assert.deepEqual([...rows.of("services").values()].map(({ ID }) => ID).toSorted(), ["api-2", "consul"]);
  assert.deepEqual([...rows.of("checks").values()].map(({ ServiceID }) => ServiceID).toSorted(), ["", "api-2"]);
});
