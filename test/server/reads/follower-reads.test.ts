import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, encode } from "../../../src/codec/value.ts";
import { kvGet } from "../../../src/endpoint/kv.ts";
import { Timers } from "../../../src/host/timers.ts";
import type { RunningAgent } from "../../../src/index.ts";
import type { QueryOptions } from "../../../src/rpc/answer.ts";
import { encodeAnswer } from "../../../src/rpc/wire/envelope.ts";
import { Gate } from "../../../src/rpc/acl-gate.ts";
import { type Peer, PeerClient } from "../../../src/rpc/wire/peer-calls.ts";
import { RequestIds } from "../../../src/rpc/forward/deduplicate-commands.ts";
import { askedBy, newRequest } from "../../../src/rpc/request.ts";
import { Blocking } from "../../../src/server/reads/blocking-queries.ts";
import { FollowerReads } from "../../../src/server/reads/follower-reads.ts";
import { ReadCache } from "../../../src/server/reads/read-cache.ts";
import { StateStore } from "../../../src/state/store.ts";
import { StoreWaiters } from "../../../src/state/topic-waiters.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import { Random } from "../../../src/util/random.ts";
import { queryPacket } from "../../dns/ask.ts";
import { VirtualClock } from "../../host/virtual-clock.ts";
import { testConfig, TestRequest } from "../../support/agent.ts";
import { Cluster, type ClusterOptions, type Node } from "../cluster.ts";

const NOW: QueryOptions = { consistency: "default", index: 0, waitMs: 0 };
const LEADER: Peer = { id: "leader", address: "10.0.0.1:8300" };

/** A follower, with the test acting as its leader and deciding when to reply. */
class Follower {
  readonly clock = new VirtualClock();
  readonly timers = new Timers(this.clock);
  readonly state = new StateStore();
  readonly watches = new StoreWaiters();
  readonly cache = new ReadCache(this.watches, 16);
  readonly random = new Random(1);
  readonly sure = false;
  readonly gate = new Gate(null);
  readonly calls: { path: string; answer(value: unknown): void; fail(error: OperationalError): void }[] = [];
  readonly reads: FollowerReads;
  applied = 0;
  leader: Peer | null = LEADER;

  constructor() {
    this.clock.wake = () => this.timers.wake();
    const client = new PeerClient(
      { id: "me", datacenter: "dc1", address: "10.0.0.2:8300" },
      {
        call: (_address, path) =>
          new Promise((resolve, reject) => {
            this.calls.push({ path, answer: (value) => resolve(encodeAnswer(encode(value))), fail: reject });
          }),
      },
      new RequestIds((length) => new Uint8Array(length)),
      this.timers,
    );
    this.reads = new FollowerReads({
      timers: this.timers,
      client,
      blocking: new Blocking(this),
      electionTimeoutMs: 500,
      leaderPeer: () => this.leader,
      appliedIndex: () => this.applied,
      named: () => {},
      readIndex: () => assert.fail("it does not lead"),
    });
  }

  apply(index: number, key: string, value: string): void {
    const command = { type: "kv.set", key, value: utf8(value), flags: 0 } as const;
    const { topics } = this.state.apply(index, command);
    this.applied = index;
    this.watches.notify(topics, index);
    this.reads.applied(index);
  }

  async get(key: string, options = NOW): Promise<string | null> {
    const { shared } = await this.reads.query(newRequest(kvGet, key, askedBy(""), options));
    const { value } = shared.read;
    return value === null ? null : new TextDecoder().decode(value.Value);
  }
}

const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test("a follower's reads share a read index request only if they arrive before that request is sent", async () => {
  const follower = new Follower();
  follower.apply(5, "a", "1");
  const early = [follower.get("a"), follower.get("a"), follower.get("b")];
  await settle();
  assert.equal(follower.calls.length, 1);
  const late = follower.get("a");
  await settle();
  assert.equal(follower.calls.length, 1, "a near leader gets one call at a time");
  follower.calls[0]?.answer(5);
  assert.deepEqual(await Promise.all(early), ["1", "1", null]);
  await settle();
  assert.equal(follower.calls.length, 2, "the answer to an earlier call says nothing about a later read");
  follower.calls[1]?.answer(6);
  await settle();
  follower.apply(6, "a", "2");
  assert.equal(await late, "2");
});

test("a follower's consistent reads do not share a read index request with other reads", async () => {
  const follower = new Follower();
  void follower.get("a").catch(() => {});
  void follower.get("a", { ...NOW, consistency: "consistent" }).catch(() => {});
  await settle();
  assert.deepEqual(
    follower.calls.map(({ path }) => path),
    ["/rpc/1/read-index", "/rpc/1/read-index"],
  );
});

test("a follower's read waits for its read index, and is forwarded if the follower's store lags", async () => {
  const follower = new Follower();
  const read = follower.get("a");
  await settle();
  follower.calls[0]?.answer(9);
  await settle();
  follower.apply(8, "a", "old");
  await settle();
  assert.equal(follower.calls.length, 1);
  follower.clock.advance(300);
  await settle();
  assert.equal(follower.calls[1]?.path, "/rpc/1/forward");
  const entry = { Key: "a", Value: utf8("new"), Flags: 0, LockIndex: 0, CreateIndex: 1, ModifyIndex: 9 };
  follower.calls[1]?.answer({ value: entry, index: 9, knownLeader: true, lastContactMs: 0 });
  assert.equal(await read, "new");
});

test("a follower's pending read fails with not-leader when the leader changes", async () => {
  const follower = new Follower();
  const read = follower.get("a");
  await settle();
  follower.leader = { id: "other", address: "10.0.0.3:8300" };
  follower.reads.leaderChanged(true);
  await assert.rejects(read, { code: "not-leader" });
  const again = follower.get("a");
  await settle();
  assert.equal(follower.calls.length, 2);
  follower.calls[0]?.answer(0);
  follower.apply(3, "a", "1");
  follower.calls[1]?.answer(3);
  assert.equal(await again, "1");
});

test("a follower passes the leader's error to the reader, and tries again on the next read", async () => {
  const follower = new Follower();
  const read = follower.get("a");
  await settle();
  follower.calls[0]?.fail(new OperationalError("unreachable", "gone"));
  await assert.rejects(read, { code: "unreachable" });
  follower.leader = null;
  await assert.rejects(follower.get("a"), { code: "no-leader" });
});

test("a follower does not make a read wait for the call to a far leader", async () => {
  const follower = new Follower();
  follower.apply(5, "a", "1");
  const first = follower.get("a");
  await settle();
  const second = follower.get("a");
  follower.clock.advance(5);
  await settle();
  assert.equal(follower.calls.length, 2);
  follower.calls[0]?.answer(5);
  assert.equal(await first, "1");
  follower.calls[1]?.answer(6);
  await settle();
  follower.apply(6, "a", "2");
  assert.equal(await second, "2");
});

/** Starts a blocking query of a key, and lets the leader confirm its start. */
async function blocked(consistency: QueryOptions["consistency"]) {
  const follower = new Follower();
  follower.apply(5, "a", "1");
  const read = follower.get("a", { consistency, index: 5, waitMs: 60_000 });
  await settle();
  follower.calls[0]?.answer(5);
  await settle();
  follower.apply(6, "b", "x");
  await settle();
  assert.equal(follower.calls.length, 1);
  return { follower, read };
}

test("a follower answers a blocking query with a change as soon as it has applied that", async () => {
  const { follower, read } = await blocked("default");
  follower.apply(7, "a", "2");
  assert.equal(await read, "2");
  assert.equal(follower.calls.length, 1);
});

test("a follower fetches a new read index before it says that nothing has changed", async () => {
  const { follower, read } = await blocked("default");
  follower.clock.advance(70_000);
  await settle();
  follower.calls[1]?.answer(7);
  await settle();
  follower.apply(7, "a", "2");
  assert.equal(await read, "2");
});

test("a follower runs a consistent blocking query locally, and fetches a new read index when it wakes", async () => {
  const { follower, read } = await blocked("consistent");
  follower.apply(7, "a", "2");
  await settle();
  assert.equal(follower.calls.length, 2);
  // Another write is applied before the reply arrives.
  follower.apply(8, "a", "3");
  follower.calls[1]?.answer(8);
  assert.equal(await read, "3");
});

test("a follower's blocking query fails with not-leader after a long time without a leader", async () => {
  const follower = new Follower();
  follower.apply(5, "a", "1");
  const read = follower.get("a", { consistency: "default", index: 5, waitMs: 60_000 });
  await settle();
  follower.calls[0]?.answer(5);
  await settle();
  follower.leader = null;
  follower.reads.leaderChanged(false);
  follower.clock.advance(1500);
  await settle();
  follower.clock.advance(1000);
  await assert.rejects(read, { code: "not-leader" });
});

const dnsStatus = (answer: Uint8Array | null): number => ((answer as Uint8Array)[3] as number) & 0x0f;

test("discovery_max_stale and dns_config limit the staleness of a follower's catalog, health and DNS answers", async () => {
  const base = testConfig({ flags: ["-dev"] });
  const cluster = await Cluster.start(3, {
    seed: 22,
    config: { discoveryMaxStaleMs: 10_000, dns: { ...base.dns, maxStaleMs: 1000 } },
  });
  try {
    const leader = await cluster.untilLeader();
    await cluster.untilEqual();
    const follower = cluster.nodes.find((node) => node !== leader) as Node;
    const health = await cluster.run(follower.fetch("GET", "/v1/health/service/consul"));
    assert.equal(health.header("x-consul-effective-consistency"), "stale");
    const asked = await cluster.run(follower.fetch("GET", "/v1/health/service/consul?consistent"));
    assert.equal(asked.header("x-consul-effective-consistency"), "consistent");
    const ask = async (): Promise<Uint8Array | null> =>
      (follower.running as RunningAgent).dns(queryPacket("A", "consul.service.consul"), "udp", "127.0.0.1");
    assert.equal(dnsStatus(await cluster.run(ask())), 0);
    cluster.cut([follower]);
    await cluster.advance(5000);
    assert.equal(dnsStatus(await cluster.run(ask())), 2, "the server fails rather than say what is old");
  } finally {
    await cluster.stop();
  }
});

/** Starts three servers that all hold one key, and passes a follower and the leader to `body`. */
async function withFollower(
  body: (cluster: Cluster, follower: Node, leader: Node) => Promise<void>,
  options: ClusterOptions = {},
): Promise<void> {
  const cluster = await Cluster.start(3, { seed: 21, ...options });
  try {
    const leader = await cluster.untilLeader();
    const written = await cluster.run(leader.fetch("PUT", "/v1/kv/a", "1"));
    assert.equal(written.text, "true");
    await cluster.untilEqual();
    await body(cluster, cluster.nodes.find((node) => node !== leader) as Node, leader);
  } finally {
    await cluster.stop();
  }
}

test("fifty reads on a follower need at most two calls to the leader, and see the latest write", async () => {
  await withFollower(async (cluster, follower, leader) => {
    await cluster.run(leader.fetch("PUT", "/v1/kv/a", "2"));
    for (const query of ["?raw", "?raw&consistent"]) {
      const before = cluster.calls;
      const startedMs = cluster.nowMs;
      const answers = await cluster.run(
        Promise.all(Array.from({ length: 50 }, () => follower.fetch("GET", `/v1/kv/a${query}`))),
      );
      assert.deepEqual(new Set(answers.map((answer) => answer.text)), new Set(["2"]));
      assert.equal(answers[0]?.header("x-consul-lastcontact"), "0");
      assert.equal(answers[0]?.header("x-consul-knownleader"), "true");
      // Heartbeats go on meanwhile.
      assert.ok(cluster.calls - before < 20, `${cluster.calls - before} calls in ${cluster.nowMs - startedMs} ms`);
    }
  });
});

test("blocking queries sent to a follower wait there, not on the leader", async () => {
  await withFollower(async (cluster, follower, leader) => {
    const seen = await cluster.run(follower.fetch("GET", "/v1/kv/a"));
    const waiting = follower.fetch("GET", `/v1/kv/a?raw&wait=5m&index=${seen.header("x-consul-index")}`);
    await cluster.until(() => follower.server.blocked === 1, "it waits");
    assert.equal(leader.server.blocked, 0);
    await cluster.run(leader.fetch("PUT", "/v1/kv/a", "2"));
    assert.equal((await cluster.run(waiting, 1000)).text, "2");
  });
});

test("a partitioned follower delays reads for a while, then fails them with 'No cluster leader'", async () => {
  await withFollower(async (cluster, follower) => {
    const seen = await cluster.run(follower.fetch("GET", "/v1/kv/a"));
    const waiting = follower.fetch("GET", `/v1/kv/a?raw&wait=5m&index=${seen.header("x-consul-index")}`);
    await cluster.until(() => follower.server.blocked === 1, "it waits");
    cluster.cut([follower]);
    for (const query of ["", "?consistent"]) {
      const refused = await cluster.run(follower.fetch("GET", `/v1/kv/a${query}`), 20_000);
      assert.deepEqual([refused.status, refused.text], [500, "No cluster leader"]);
    }
    const ended = await cluster.run(waiting, 20_000);
    assert.deepEqual([ended.status, ended.text], [500, "No cluster leader"]);
  });
});

test("a follower's stale answer reports its staleness, and is encoded once for many readers", async () => {
  await withFollower(async (cluster, follower) => {
    const contacts = new Set<string | null>();
    for (let i = 0; i < 20; i += 1) {
      await cluster.advance(7);
      const stale = await cluster.run(follower.fetch("GET", "/v1/kv/a?stale"));
      assert.equal(stale.header("x-consul-knownleader"), "true");
      assert.equal(stale.json()[0].Value, btoa("1"));
      assert.ok(Number(stale.header("x-consul-lastcontact")) < 200);
      contacts.add(stale.header("x-consul-lastcontact"));
    }
    assert.ok(contacts.size > 3, [...contacts].join(" "));
  });
});

test("a follower compresses a large stale answer once, even when the last-contact time changes", async () => {
  const httpConfig = { ...testConfig({}).httpConfig, responseHeaders: { "X-Operator": "dressed" } };
  const configOf = (): object => ({ httpConfig });
  for (const options of [{}, { configOf }])
    await withFollower(async (cluster, follower) => {
      await cluster.run(follower.fetch("PUT", "/v1/kv/large", "x".repeat(2000)));
      const replies = new Set<string>();
      const bodies = new Set<unknown>();
      for (let i = 0; i < 20; i += 1) {
        await cluster.advance(7);
        const request = new TestRequest("GET", "/v1/kv/large?max_stale=1h", undefined, { "accept-encoding": "gzip" });
        const { headers, body } = await (follower.running as RunningAgent).handle(request);
        assert.ok(headers.includes("gzip"));
        assert.equal(headers.includes("X-Operator"), "configOf" in options);
        replies.add(headers.join());
        bodies.add(body);
      }
      assert.ok(replies.size > 3, [...replies].join("; "));
      assert.equal(bodies.size, 1);
    }, options);
});

test("a read older than max_stale is upgraded to a leader read, as the consistency header reports", async () => {
  await withFollower(async (cluster, follower) => {
    const path = "/v1/catalog/nodes?max_stale=";
    const within = await cluster.run(follower.fetch("GET", `${path}1h`));
    assert.equal(within.header("x-consul-effective-consistency"), "stale");
    await cluster.until(() => follower.server.raft.lastContact(cluster.nowMs) > 20, "a heartbeat is due");
    const beyond = await cluster.run(follower.fetch("GET", `${path}10ms`));
    assert.equal(beyond.header("x-consul-effective-consistency"), "leader");
    assert.equal(beyond.header("x-consul-lastcontact"), "0");
    const none = await cluster.run(follower.fetch("GET", `${path}0s`));
    assert.equal(none.header("x-consul-effective-consistency"), "leader");
    cluster.cut([follower]);
    await cluster.advance(5000);
    assert.equal((await cluster.run(follower.fetch("GET", "/v1/kv/a?raw&max_stale=1h"))).text, "1");
    const refused = await cluster.run(follower.fetch("GET", "/v1/kv/a?raw&max_stale=1s"));
    assert.deepEqual([refused.status, refused.text], [500, "No cluster leader"]);
  });
});

test("a follower refuses a forwarded read that is meant only for the leader", async () => {
  await withFollower(async (cluster, follower, leader) => {
    const call = { name: kvGet.name, args: "a", options: { consistency: "default", index: 0, waitMs: 0 } };
    const client = new PeerClient(
      { id: leader.id, datacenter: "dc1", address: leader.address },
      {
        call: (address, path, body, timeoutMs) => cluster.carry(leader, address, path, body, timeoutMs),
      },
      new RequestIds((length) => new Uint8Array(length)),
      new Timers(new VirtualClock()),
    );
    const asked = client.call(
      { id: follower.id, address: follower.address },
      "/rpc/1/forward",
      encode({ ...call, leaderOnly: true }),
      5000,
    );
    await assert.rejects(cluster.run(asked), { code: "not-leader" });
    const again = client.call({ id: follower.id, address: follower.address }, "/rpc/1/forward", encode(call), 5000);
    const { value } = decode(await cluster.run(again)) as { value: unknown };
    assert.ok(value !== null, "a server that does not lead answers as well as the leader does");
  });
});
