// A production with every kind of link is restored elsewhere, in each way of the manual, and does not notice.
// Runner: every change
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { startEdge } from "../invited-worker/edge.ts";
import { follows, inviteEdge, started, type } from "../invited-worker/linked.ts";
import { Machine } from "../init/machines.ts";

const findings = async (server: Machine): Promise<string> =>
  (await server.run(["doctor", "-format=json"], { env: { CONSUL_HTTP_TOKEN: server.token } })).out;

test("copies of a production", async (t) => {
  const outside = createServer((_request, reply) => reply.end());
  await once(outside.listen(0, "127.0.0.1"), "listening");
  t.after(() => outside.close().closeAllConnections());
  const url = `http://127.0.0.1:${(outside.address() as AddressInfo).port}`;
  const machines: Machine[] = [];
  t.after(() => Promise.all(machines.map((machine) => machine.kill())));
  const { dir } = await Machine.create(t, "storage");
  const backup = { to: `file://${dir}/archive`, every: "100ms", verify: "off" };
  const alerts = { receivers: [{ name: "ops", url }], heartbeat_url: url };
  const [s1, edge] = await Promise.all([started(t, "s1", { settings: { backup, alerts } }), startEdge(t)]);
  machines.push(s1);
  const { token } = s1;
  const read = async (side: Pick<Machine, "api">, path: string, by = token) => (await side.api("GET", path, by)).json;
  await type(s1, `snapshot save ${dir}/early.snap`);
  const c1 = await started(t, "c1", { invitation: await s1.invite(token) });
  const b1 = await started(t, "b1", {
    invitation: await s1.invite(token, "-datacenter=dc2"),
    settings: { kv_replication: [{ from: "dc1", prefix: "shared/" }] },
  });
  await inviteEdge(s1, edge);
  await s1.untilNodes(token, ["c1", "s1"]);
  await s1.api("PUT", "agent/service/register", token, { Name: "web", Check: { HTTP: url, Interval: "1s" } });
  await type(s1, "kv put shared/colour 1");
  const deleted = (await s1.api("PUT", "acl/token", token, {})).json;
  await b1.until("the key is copied", () => read(b1, "kv/shared/colour"));
  await b1.until("dc2 reaches the Worker", () => read(b1, "catalog/nodes?dc=edge"));
  await type(s1, `recovery-file save ${dir}/dc1.recovery`);
  await type(s1, `snapshot save ${dir}/dc1.snap`);
  await s1.api("DELETE", `acl/token/${deleted.AccessorID}`, token);

  /** All that a copy could change. */
  async function production() {
    await Promise.all([follows(edge, s1), follows(b1, s1)]);
    await s1.until("the archive is current", async () => (await read(s1, "operator/backup"))?.LagMs === 0);
    const names = async (side: Pick<Machine, "api">, path: string, field: string) =>
      (await read(side, path)).map((row) => row[field]).sort();
    return {
      keys: await Promise.all([s1, b1, edge].map((side) => read(side, "kv/?recurse"))),
      tokens: await Promise.all([s1, edge].map((side) => names(side, "acl/tokens", "AccessorID"))),
      members: [await names(c1, "agent/members", "Name"), await names(b1, "agent/members?wan=1", "Name")],
      archive: [readdirSync(`${dir}/archive`), readdirSync(`${dir}/archive/dc1/runs`)],
      workers: (await read(s1, "agent/doctor")).Workers,
      refusals: [s1, c1, b1].map(({ log }) => log.includes("different cluster")),
    };
  }
  const before = await production();
  assert.deepEqual(before.workers, [{ Name: "edge", Address: edge.address }]);

  async function standsAlone(copy: Machine, datacenter: string, said: string): Promise<void> {
    assert.match(said, /does not connect to:(?=.*the Worker edge at http)(?=.*the datacenter dc2)/s);
    const own = (path: string) => read(copy, path, copy.token);
    assert.equal(await own("kv/shared/colour?raw"), 1);
    assert.equal((await copy.api("PUT", "kv/shared/colour", copy.token, {})).status, 200);
    for (const name of ["edge", "dc2"])
      assert.match((await copy.api("PUT", `kv/a?dc=${name}`, token, {})).text, /No path to datacenter/);
    assert.deepEqual(await production(), before);
    const links = await Promise.all(["catalog/datacenters", "operator/invitations", "agent/checks"].map(own));
    assert.deepEqual(links, [[datacenter], [], {}]);
    assert.equal((await copy.api("GET", "operator/backup", copy.token)).status, 404);
    assert.doesNotMatch(await findings(copy), /Keep using that archive|recovery-file backup|join -wan/);
    const sent = await copy.run(["alerts", "test", "ops"], { env: { CONSUL_HTTP_TOKEN: copy.token } });
    assert.equal(sent.code, 1, sent.out);
  }

  for (const datacenter of ["dc1", "staging"])
    await t.test(`a restore into a new cluster named ${datacenter} stands alone`, async (t) => {
      const copy = await started(t, "copy", { flags: [`-datacenter=${datacenter}`] });
      for (const line of [
        `snapshot restore ${dir}/dc1.snap`,
        `snapshot restore -access=replace ${dir}/dc1.snap`,
        `backup restore -yes -access=merge -datacenter=dc1 -into=${datacenter} ${backup.to}`,
      ])
        await standsAlone(copy, datacenter, await type(copy, line));
    });

  const rebuild = `-rebuild=${dir}/dc1.recovery`;
  for (const [title, flags, reason] of [
    ["with -rehearse", ["-rehearse", `-snapshot=${dir}/dc1.snap`], /This is a rehearsal\./],
    ["while production runs", [], /This is a rehearsal, because .* its server s1 answers/],
  ] as const)
    await t.test(`a rebuild ${title} stands alone`, async (t) => {
      const copy = await started(t, "copy", { flags: [rebuild, ...flags] });
      assert.match(copy.initSaid, reason);
      assert.match(copy.initSaid, /the backup archive file:/);
      await standsAlone(copy, "dc1", copy.initSaid);
    });

  await t.test("production keeps its links through a snapshot from before them", async () => {
    assert.doesNotMatch(await type(s1, `snapshot restore -access=replace ${dir}/early.snap`), /does not connect/);
    await Promise.all([follows(edge, s1), follows(b1, s1)]);
  });

  await t.test("a real rebuild gets the Worker back, and the old server is then refused", async (t) => {
    await Promise.all([s1.kill(), b1.kill()]);
    const next = await started(t, "s2", { flags: [rebuild, `-snapshot=${dir}/dc1.snap`] });
    assert.match(next.initSaid, /replaces the original/);
    await follows(edge, next);
    assert.match(await findings(next), /The datacenter dc2 cannot be reached/);
    const env = { CONSUL_HTTP_TOKEN: token };
    const restore = ["backup", "restore", "-yes", "-datacenter=dc2"];
    assert.match((await next.run([...restore, backup.to], { env })).err, /Nothing was restored.* add -into=dc1/);
    assert.match((await next.run([...restore, "-into=dc2", backup.to], { env })).err, /would replace dc1, and not dc2/);
    s1.start();
    await s1.until("it is refused", () => s1.log.includes("it belongs to another cluster"));
    for (const at of [[], [`-http-addr=${edge.address}`]]) {
      const { out } = await next.run(["doctor", "-format=json", ...at], { env });
      assert.match(out, /The Worker edge refuses a second cluster, whose server is s1 in dc1/);
    }
    await follows(edge, next);
  });
});
