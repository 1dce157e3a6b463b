// `doctor` with a server that is dead, late or cut off.
import assert from "node:assert/strict";
import { test } from "node:test";
import { PING_PATH } from "../../../src/rpc/servers/ping.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { examine, found, three, type } from "./doctor-support.ts";

test("`doctor` reports a dead read replica, until it is restarted or removed", async (t) => {
  const { cluster, leader } = await three(t, { configOf: ({ name }) => ({ readReplica: name === "s4" }) });
  const replica = await cluster.join("server");
  const isReported = async (): Promise<boolean> => {
    await cluster.advance(60_000);
    return (await examine(leader)).Findings.some(({ Check }) => Check === "read-replicas");
  };
  assert.equal(await isReported(), false);
  await replica.crash();
  assert.equal(await isReported(), true);
  await replica.restart();
  assert.equal(await isReported(), false);
  await replica.crash();
  assert.equal(await isReported(), true);
  const { Problem, Otherwise } = await found(leader, "read-replicas");
  assert.match(Problem, /: s4\.$/);
  assert.equal((await type(leader, Otherwise!.Commands[0]!)).code, 0);
  assert.equal(await isReported(), false);
});

test("on a server that is cut off, `doctor` lists each unchecked check once", async (t) => {
  const { cluster, leader, nodes } = await three(t);
  const follower = nodes.find((node) => node !== leader)!;
  cluster.cut([follower]);
  await cluster.advance(3000);
  const { out } = await type(follower, "doctor");
  assert.equal(out.match(/\bclocks\b/g)?.length, 1, out);
});

test("`doctor` blames a firewall for a port that is silent, and not for one that is late", async (t) => {
  const { cluster, leader, nodes } = await three(t);
  const slow = nodes.find((node) => node !== leader)!.address;
  const carry = cluster.carry.bind(cluster);
  let lateMs = 3000;
  cluster.carry = async (sender, address, path, bytes, timeoutMs) => {
    if (address !== slow || path !== PING_PATH) return carry(sender, address, path, bytes, timeoutMs);
    const waitMs = Math.min(lateMs, timeoutMs);
    await new Promise<void>((resolve) => cluster.at(cluster.nowMs + waitMs, resolve));
    return carry(sender, address, path, bytes, timeoutMs - waitMs);
  };
  assert.deepEqual(
    (await examine(leader)).Findings.filter(({ Check }) => Check === "peer-ports"),
    [],
  );
  lateMs = Infinity;
  assert.ok((await found(leader, "peer-ports")).Problem.endsWith(`the other one answers: ${slow}.`));
});

test("`doctor` reports a lost datacenter on both sides, and its remedies work", async (t) => {
  const cluster = await Cluster.federate(["dc1", "dc2"], 1, { configOf: () => ({ primaryDatacenter: "dc1" }) });
  t.after(() => cluster.stop());
  const [primary, secondary] = cluster.nodes;
  const severityAt = async (node: Node): Promise<string | undefined> =>
    (await examine(node)).Findings.find(({ Check }) => Check === "other-datacenters")?.Severity;
  const severities = async (): Promise<unknown[]> => [await severityAt(primary), await severityAt(secondary)];
  assert.deepEqual(await severities(), [undefined, undefined]);
  cluster.cut([primary]);
  await cluster.advance(120_000);
  assert.deepEqual(await severities(), ["warning", "critical"]);

  const { Otherwise } = await found(primary, "other-datacenters");
  assert.equal((await type(primary, Otherwise!.Commands[0]!)).code, 0);
  // A secondary misses its primary even if it knows none of its servers.
  assert.equal((await type(secondary, `force-leave -prune -wan ${primary.name}.dc1`)).code, 0);
  await cluster.advance(10_000);
  assert.deepEqual(await severities(), [undefined, "critical"]);

  const { Commands } = await found(secondary, "other-datacenters");
  cluster.heal();
  assert.equal((await type(secondary, Commands[0]!.replace(/<.*>/, primary.host))).code, 0);
  await cluster.advance(10_000);
  assert.deepEqual(await severities(), [undefined, undefined]);
});

test("`doctor` reports a lost gateway until it answers, and advises no join", async (t) => {
  const east = { name: "east", address: "https://east.example", token: "a-token-of-the-gateway" };
  const cluster = new Cluster({
    configOf: ({ datacenter }) => ({
      gossipWan: null,
      ...(datacenter === "dc1" ? { remoteDatacenters: [east] } : { gatewayToken: east.token }),
    }),
  });
  t.after(() => cluster.stop());
  for (const name of ["dc1", "east"]) await cluster.start(name, 1);
  const [near, far] = cluster.nodes;
  await cluster.untilLeaders();
  await cluster.advance(60_000);
  const { Problem, Remedy, Commands, Otherwise } = await found(near, "other-datacenters");
  assert.match(`${Problem} ${Remedy}`, /east cannot be reached.*remote_datacenters/);
  assert.deepEqual([Commands, Otherwise], [[], undefined]);

  cluster.gateways.set(east.address, far);
  await cluster.advance(60_000);
  assert.ok((await examine(near)).Findings.every(({ Check }) => Check !== "other-datacenters"));
});
