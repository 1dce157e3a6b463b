// A running agent refuses those from before 0.8.0, on the virtual clock.
import assert from "node:assert/strict";
import { test } from "node:test";
import { WitnessEnlistment } from "../../../src/agent/serving/witness-enlistment.ts";
import { encode } from "../../../src/codec/value.ts";
import type { PoolState } from "../../../src/gossip/types.ts";
import { decodeAnswer, encodeRequest } from "../../../src/codec/gossip-message.ts";
import { openAnswer, requestHead } from "../../../src/agent/pool/datacenter-label.ts";
import { decodeReply } from "../../../src/rpc/wire/envelope.ts";
import { BILLED, PING_PATH, pingReply } from "../../../src/rpc/servers/ping.ts";
import type { Peer } from "../../../src/rpc/wire/peer-calls.ts";
import { concat } from "../../../src/util/bytes.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { VirtualTime } from "../local/local-fixture.ts";
import { OLDER, olderReply, startOlder } from "./older-stand-ins.ts";
import { PoolNetwork, type TestMember } from "./pool-network.ts";

const names = ({ pool }: TestMember): string[] => pool.members.map(({ name }) => name.split(".")[0]!);

for (const kind of ["lan", "wan"] as const)
  for (const levels of [null, "1-4", "1-5"])
    test(`a member with the format versions ${levels} can neither join the ${kind} pool nor be joined`, async () => {
      const network = new PoolNetwork();
      const [own, old] = ["own", "old"].map((name) => network.member(name, { server: true }, kind)) as [
        TestMember,
        TestMember,
      ];
      await own.start();
      await startOlder(old, levels);
      for (const [from, to] of [
        [old, own],
        [own, old],
      ] as const) {
        const { contacted, failures } = await network.run(from.pool.join([to.address], true));
        assert.equal(contacted, 0);
        assert.match(failures[0]!.text, new RegExp(`^Member 'old(\\.dc1)?' ${OLDER}`));
      }
      await network.advance(120_000);
      assert.deepEqual([names(own), own.nameLost, own.exhausted], [["own"], 0, 0]);
      assert.ok(own.lines.some((line) => line.includes("[WARN]") && line.includes(OLDER)));
    });

test("a member of 0.8.0 joins although it lists an older one, which is left out", async () => {
  const network = new PoolNetwork();
  const own = network.member("own");
  await own.start();
  const row = (member: TestMember, levels: string): PoolState["members"][number] => {
    const { name, address, tags, versions, hub } = member.pool.self;
    const record = { name, address, hub, tags: { ...tags, levels }, versions };
    return { member: record, incarnation: 1, state: "alive", leaving: false, time: 0 };
  };
  const members = [row(network.member("old"), "1-5"), row(network.member("recent"), "1-6")];
  const state = { members, time: 0, eventTime: 0, events: [] };
  const request = encodeRequest({ type: "push-pull", from: "recent", join: true, state });
  const reply = await own.pool.handle("10.0.0.3", concat([requestHead({ kind: "lan", datacenter: "dc1" }), request]));
  assert.equal(decodeAnswer(openAnswer(reply)!)?.type, "push-pull-answer");
  assert.deepEqual(names(own), ["own", "recent"]);
});

for (const sleeps of [false, true])
  test(`an older datacenter behind a gateway gets no request until it is upgraded (sleeps: ${sleeps})`, async (t) => {
    const address = "https://edge.example";
    let isOlder = true;
    const cluster: Cluster = new Cluster({
      configOf: ({ datacenter }) => ({
        gossipWan: null,
        remoteDatacenters: datacenter === "dc1" ? [{ name: "edge", address, token: "", sleeps }] : [],
      }),
      platformOf: (node) => ({
        fetch: async (request) =>
          isOlder ? new Response(olderReply(request.url).slice()) : cluster.fetch(node, request),
      }),
    });
    t.after(() => cluster.stop());
    for (const name of ["dc1", "edge"]) await cluster.start(name, 1);
    const [own, edge] = cluster.nodes as [Node, Node];
    cluster.gateways.set(address, edge);
    await cluster.untilLeaders();
    await cluster.advance(1000);
    const put = () => cluster.run(own.fetch("PUT", "/v1/kv/a?dc=edge", "x"));
    assert.match((await put()).text, new RegExp(`Nothing was done there. It ${OLDER}`));
    assert.ok(own.logs.some(({ fields }) => String(fields?.["error"]).includes(`Datacenter 'edge' ${OLDER}`)));
    isOlder = false;
    await cluster.advance(80_000);
    assert.equal((await put()).text, "true");
  });

test("a leader removes an older witness once both servers are healthy, and adds it again after its upgrade", async () => {
  const time = new VirtualTime();
  const address = "https://witness.example";
  const witness = { id: "w", address, voter: true, healthy: true, witness: true };
  const other = { id: "b", voter: true, healthy: false };
  const servers: object[] = [{ id: "a", voter: true, healthy: true }, other, witness];
  const change = async ({ kind }: { kind: string }) => void (kind === "add" ? servers.push(witness) : servers.pop());
  const logged: unknown[] = [];
  let isOlder = true;
  const call = async (_peer: Peer, path: string): Promise<Uint8Array> => {
    if (isOlder) return decodeReply(olderReply(`/witness/dc1${path}`));
    return path === PING_PATH ? pingReply(BILLED) : encode({ id: "w", level: 6 });
  };
  const enlistment = new WitnessEnlistment({
    address,
    server: {
      leading: true,
      state: { formatVersion: 5 },
      group: { servers, health: { servers }, isReadReplica: () => false, change },
    },
    cluster: { value: "c" },
    client: { call },
    config: { datacenter: "dc1" },
    timers: time.timers,
    log: (_level: string, _message: string, fields?: { error?: unknown }) => void logged.push(fields?.error),
  } as unknown as ConstructorParameters<typeof WitnessEnlistment>[0]);
  enlistment.led();
  await time.advance(10_000);
  assert.equal(servers.length, 3);
  other.healthy = true;
  await time.advance(10_000);
  assert.equal(servers.length, 2);
  assert.match(logged.join(), new RegExp(`The witness ${OLDER}`));
  isOlder = false;
  await time.advance(10_000);
  assert.equal(servers.length, 3);
  enlistment.stop();
});
