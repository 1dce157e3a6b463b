// An invited Worker and its machines leave 0.4.0 in either order, and copies that 0.4.0 has restored stay out.
// Runner: every change
import assert from "node:assert/strict";
import { test } from "node:test";
import { startEdge } from "../../features/setup/edge.ts";
import { follows, inviteEdge, started, type } from "../../features/setup/linked.ts";
import { Machine } from "../../features/setup/machines.ts";
import { releasedWorker } from "./released-worker.ts";

for (const order of [
  ["Worker", "machines"],
  ["machines", "Worker"],
])
  test(`the link outlasts an upgrade of the ${order.join(", and then the ")}`, async (t) => {
    const [s1, edge] = await Promise.all([
      started(t, "s1", { isOld: true }),
      startEdge(t, {}, releasedWorker("0.4.0")),
    ]);
    const s2 = await started(t, "s2", { isOld: true, invitation: await s1.invite(s1.token, "-server") });
    const isLinked = async (): Promise<void> => {
      for (const server of [s1, s2])
        await server.until("the Worker answers", async () => {
          const { Workers } = (await server.api("GET", "agent/doctor", s1.token)).json ?? {};
          const isWell = server.command !== null || Object.keys(Workers?.[0] ?? {}).join() === "Name,Address";
          return isWell && (await server.api("GET", "catalog/nodes?dc=edge", s1.token)).json;
        });
      await follows(edge, s1);
    };
    await inviteEdge(s1, edge);
    await isLinked();
    for (const step of order) {
      if (step === "Worker") await edge.upgrade();
      else
        for (const server of [s2, s1]) {
          await server.stop();
          server.command = null;
          server.start();
          await server.untilNodes(s1.token, ["s1", "s2"]);
        }
      await isLinked();
    }
  });

test("a Worker knows its own cluster", async (t) => {
  const [s1, edge] = await Promise.all([started(t, "s1"), startEdge(t)]);
  await inviteEdge(s1, edge);
  await follows(edge, s1);
  const snapshot = `${s1.dir}/dc1.snap`;
  await type(s1, `recovery-file save ${s1.dir}/dc1.recovery`);
  await type(s1, `snapshot save ${snapshot}`);

  for (const datacenter of ["dc1", "staging"])
    await t.test(`it refuses a copy of 0.4.0 named ${datacenter}`, async (t) => {
      const copy = await started(t, "copy", { isOld: true, flags: [`-datacenter=${datacenter}`] });
      await type(copy, `snapshot restore ${snapshot}`);
      await copy.until("it is refused", () => copy.log.includes("it belongs to another cluster"));
      await edge.deploy();
      await follows(edge, s1);
      assert.equal((await copy.api("PUT", "kv/a?dc=edge", s1.token, {})).status, 500);
      assert.deepEqual((await edge.api("GET", "catalog/datacenters", s1.token)).json, ["edge", "dc1"]);
    });

  await t.test("doctor reports that, at the server and at the Worker", async () => {
    for (const at of [[], [`-http-addr=${edge.address}`]]) {
      const { out } = await s1.run(["doctor", "-format=json", ...at], { env: { CONSUL_HTTP_TOKEN: s1.token } });
      assert.match(out, /The Worker edge refuses a second cluster, whose server is copy in dc1/);
    }
  });

  await t.test("it tells a rebuild that cannot reach the servers that they run", async (t) => {
    const copy = await Machine.create(t, "copy");
    await s1.stop();
    s1.start([`-config-dir=${s1.configDir}`, `-server-port=${copy.ports.server}`]);
    await follows(edge, s1);
    const { out, err } = await copy.init(undefined, `-rebuild=${s1.dir}/dc1.recovery`, `-snapshot=${snapshot}`);
    assert.match(out + err, /This is a rehearsal, because .* answer the Worker edge/);
  });

  await t.test("a new invitation gives it to another cluster", async (t) => {
    const heir = await started(t, "heir");
    await type(heir, `snapshot restore ${snapshot}`);
    await inviteEdge(heir, edge);
    await follows(edge, heir);
  });
});
