// The secret that encrypts the authority's key: restores, restarts, new servers and other datacenters.
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadPki } from "../../../src/features/ca/pki/index.ts";
import { SECRET_PATH } from "../../../src/features/ca/key-encryption-secrets.ts";
import { MemoryBlobs, MemoryLogStore } from "../../../src/host/memory-store.ts";
import { decodeReply, encodeRequestHead } from "../../../src/rpc/wire/envelope.ts";
import { CLUSTER_MARK } from "../../../src/rpc/wire/raft-cluster.ts";
import type { CaRecord } from "../../../src/types/ca.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import type { TestReply } from "../../support/agent.ts";
import { eventually } from "../../support/eventually.ts";
import { chainsTo, CONFIG, LEAF, leafOf, ok, ROOTS, rootsOf, start } from "./support.ts";

await loadPki();

const get = (node: Node, path: string): Promise<TestReply> => ok(node.cluster.run(node.fetch("GET", path)));

test("both fixes suggested after a restore without the CA secret work", async (t) => {
  const first = await start(t);
  const root = (await rootsOf(first)).Roots[0]?.RootCert as string;
  const { bytes } = await first.fetch("GET", "/v1/snapshot");
  const [file] = (await first.platform.blobs.list("connect-ca-")) as [string];
  for (const hasCopy of [true, false]) {
    const agent = await start(t, { seed: 2 });
    await ok(agent.fetch("PUT", "/v1/snapshot", bytes));
    assert.match(
      (await agent.fetch("GET", `${LEAF}web`)).text,
      new RegExp(`Copy ${file} .* -force-without-cross-signing`),
    );
    assert.equal((await agent.fetch("PUT", `${CONFIG}?rotate`, { Provider: "consul" })).status, 500);
    if (hasCopy) await agent.platform.blobs.write(file, (await first.platform.blobs.read(file)) as Uint8Array);
    else await ok(agent.fetch("PUT", `${CONFIG}?rotate`, { Provider: "consul", ForceWithoutCrossSigning: true }));
    assert.equal(chainsTo((await leafOf(agent)).CertPEM, root), hasCopy);
  }
});

test("a configured CA secret is never saved, and can be replaced across restarts", async (t) => {
  const [a, b] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString("base64"));
  const stores = { log: new MemoryLogStore(), blobs: new MemoryBlobs() };
  let first: CaRecord | undefined;
  for (const ca_secrets of [[a], [b, a], [b]]) {
    const agent = await start(t, { ...stores, settings: { connect: { ca_secrets } } });
    const { CertPEM } = await leafOf(agent);
    const record = (): CaRecord => agent.agent.server.state.ca().value as CaRecord;
    const before = first?.Key.SecretID;
    await eventually("the key has another secret", () => record().Key.SecretID !== before);
    first ??= record();
    assert.ok(chainsTo(CertPEM, first.Active.Cert));
    await agent.stop();
  }
  assert.deepEqual(await stores.blobs.list("connect-ca-"), []);
});

test("the CA secret is shared only with servers, so signing survives a change of leader", async (t) => {
  const cluster = await Cluster.start(3);
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  const client = await cluster.join("client");
  const root = (await get(client, `${ROOTS}?pem`)).text;
  await cluster.join("server");
  for (const { blobs } of cluster.servers)
    await eventually(
      "the server has the secret",
      async () => (await blobs.list("connect-ca-")).length === 1 || cluster.advance(50).then(() => false),
    );
  const id = leader.server.state.ca().value?.Key.SecretID as string;
  const head = encodeRequestHead({
    datacenter: "dc1",
    from: client.id,
    address: client.address,
    to: "",
    path: SECRET_PATH + CLUSTER_MARK + leader.server.raft.configuration.cluster,
  });
  const reply = await leader.running?.peer(SECRET_PATH, Buffer.concat([head, Buffer.from(id)]), client.host);
  assert.throws(() => decodeReply(reply as Uint8Array), /only servers of this group/);
  await leader.crash();
  await cluster.untilLeader();
  const leaf = await get(client, `${LEAF}web`);
  assert.ok(chainsTo(leaf.json().CertPEM, root));
  for (const server of cluster.servers) await server.crash();
  assert.equal((await cluster.run(client.fetch("GET", `${LEAF}web`))).text, leaf.text);
});

test("every server receives the CA secret before the CA is created, so the first leader can fail safely", async (t) => {
  const cluster = await Cluster.start(3);
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  const carry = cluster.carry.bind(cluster);
  cluster.carry = (sender, address, path, ...rest) =>
    path === SECRET_PATH && leader.server.state.ca().value !== null
      ? Promise.reject(new OperationalError("unreachable", "down"))
      : carry(sender, address, path, ...rest);
  const root = (await get(leader, `${ROOTS}?pem`)).text;
  await leader.crash();
  assert.ok(chainsTo((await get(await cluster.untilLeader(), `${LEAF}web`)).json().CertPEM, root));
});

test("the CA error does not suggest forcing a new root while an unreachable server may have the secret", async (t) => {
  const cluster = await Cluster.start(3);
  t.after(() => cluster.stop());
  const first = await cluster.untilLeader();
  const carry = cluster.carry.bind(cluster);
  let refusals = Infinity;
  cluster.carry = (sender, address, path, ...rest) =>
    path === SECRET_PATH && address === first.address && refusals-- > 0
      ? Promise.reject(new OperationalError("timeout", "no answer in time"))
      : carry(sender, address, path, ...rest);
  const root = (await get(first, `${ROOTS}?pem`)).text;
  await first.crash();
  const second = await cluster.untilLeader();
  const { text } = await cluster.run(second.fetch("PUT", `${CONFIG}?rotate`, { Provider: "consul" }));
  assert.ok(text.includes(`no answer yet from ${first.address},`) && !/lacks|force/.test(text), text);
  await cluster.run(first.restart());
  refusals = 3;
  assert.ok(chainsTo((await get(second, `${LEAF}web`)).json().CertPEM, root));
});

test("each datacenter has its own CA", async (t) => {
  const cluster = await Cluster.federate(["dc1", "dc2"], 1, { config: { primaryDatacenter: "dc1" } });
  t.after(() => cluster.stop());
  const [primary, secondary] = cluster.nodes as [Node, Node];
  const own = await get(primary, `${ROOTS}?pem`);
  const remote = await get(primary, `${ROOTS}?pem&dc=dc2`);
  await primary.crash();
  const { CertPEM } = (await get(secondary, `${LEAF}web`)).json();
  assert.deepEqual([chainsTo(CertPEM, own.text), chainsTo(CertPEM, remote.text)], [false, true]);
});
