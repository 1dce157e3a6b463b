// The pool of a datacenter that sleeps, on a manual clock. It derives liveness from its agents' sockets.
import assert from "node:assert/strict";
import { test } from "node:test";
import { HubPool } from "../../../src/agent/pool/hub-pool.ts";
import { poolSettings } from "../../../src/agent/pool/gossip-settings.ts";
import { decodeHubMessage, encodeMessage, type HubMessage } from "../../../src/agent/pool/spoke-messages.ts";
import { Logs } from "../../../src/agent/telemetry/logger.ts";
import { buildConfig } from "../../../src/config/agent-config.ts";
import { MemoryBlobs } from "../../../src/host/memory-store.ts";
import { Timers } from "../../../src/host/timers.ts";
import type { AnchorLink } from "../../../src/platform.ts";
import type { PoolNode } from "../../../src/server/leader/member-to-catalog.ts";
import { utf8 } from "../../../src/util/bytes.ts";

const VERSIONS = {
  protocolMin: 1,
  protocolMax: 5,
  protocolCurrent: 2,
  delegateMin: 2,
  delegateMax: 5,
  delegateCurrent: 4,
};
const DAY_MS = 86_400_000;
// Spokes of every version rely on these three close codes.
const REPLACED = 4001;
const SILENT = 4002;
const REFUSED = 4003;

/** A socket as the runtime keeps it. */
class Link implements AnchorLink {
  readonly id: string;
  record = "";
  heardAtMs: number;
  readonly sent: HubMessage[] = [];
  closedWith: number | null = null;

  constructor(id: string, at: number) {
    this.id = id;
    this.heardAtMs = at;
  }

  keep(record: string): void {
    this.record = record;
  }

  send(text: string): void {
    this.sent.push(decodeHubMessage(text) as HubMessage);
  }

  close(code: number): void {
    this.closedWith = code;
  }
}

/** What outlasts an instance of the agent: clock, sockets, blobs, catalog. */
class World {
  ms = 1_000_000;
  alarmAt: number | null = null;
  links: Link[] = [];
  nodes: PoolNode[] = [];
  readonly blobs = new MemoryBlobs();
  readonly said: string[] = [];
  timers = this.#timers();

  #timers(): Timers {
    return new Timers({ now: () => this.ms, wakeAt: () => {}, alarmAt: (at) => void (this.alarmAt = at) });
  }

  async instance(): Promise<HubPool> {
    this.timers = this.#timers();
    const built = buildConfig({
      sources: [
        {
          name: "a",
          format: "json",
          text: '{"server":true,"bootstrap":true,"data_dir":"/d","bind_addr":"127.0.0.1","datacenter":"edge"}',
        },
      ],
      flags: null,
      hostname: "object",
      interfaces: null,
    });
    assert.ok("config" in built);
    const pool = new HubPool({
      ...poolSettings({ ...built.config, nodeId: uuidOf(0) }, "lan"),
      hub: { links: () => this.links.filter(({ closedWith }) => closedWith === null) },
      blobs: this.blobs,
      timers: this.timers,
      log: new Logs({ report: () => {}, wall: () => this.ms }).logger("test"),
      listener: {
        member: (event, { name }) => void this.said.push(`${event} ${name}`),
        userEvent: ({ name }) => void this.said.push(`event ${name}`),
      },
      reconnectTimeoutMs: 3 * DAY_MS,
      wall: () => this.ms,
      nodes: () => this.nodes,
    });
    await pool.start();
    this.said.length = 0;
    return pool;
  }

  open(id: string): Link {
    const link = new Link(id, this.ms);
    this.links.push(link);
    return link;
  }

  /** Advances time, firing each timer at its due time. */
  pass(ms: number): void {
    const end = this.ms + ms;
    for (let next = this.timers.next; next !== null && next <= end; next = this.timers.next) {
      this.ms = Math.max(this.ms, next);
      this.timers.wake();
    }
    this.ms = end;
  }
}

const uuidOf = (n: number): string => `00000000-0000-4000-8000-${String(n).padStart(12, "0")}`;

function hello(name: string, n: number, more: Record<string, string> = {}): string {
  const tags = { role: "node", dc: "edge", levels: "1-6", id: uuidOf(n), addr: `10.0.0.${n}`, ...more };
  return encodeMessage({ type: "hello", name, tags, versions: VERSIONS });
}

const statuses = (pool: HubPool): string[] =>
  pool.members.filter(({ name }) => name !== "object").map(({ name, status }) => `${name} ${status}`);

test("a new spoke agent and the other members learn of each other, and events reach everyone", async () => {
  const world = new World();
  const pool = await world.instance();
  const a = world.open("a");
  const b = world.open("b");
  pool.message(a, hello("m1", 1));
  pool.message(b, hello("m2", 2));
  assert.deepEqual(world.said, ["join m1", "join m2"]);
  assert.deepEqual(b.sent[0]?.type === "welcome" && b.sent[0].members.map(({ name }) => name), ["m1", "m2", "object"]);
  assert.equal(a.sent[1]?.type === "member" && a.sent[1].member.name, "m2");
  pool.message(a, encodeMessage({ type: "event", ref: 7, name: "x", payload: utf8("y"), coalesce: false }));
  assert.deepEqual(
    a.sent.slice(-2).map(({ type }) => type),
    ["event", "done"],
  );
  assert.equal(b.sent.at(-1)?.type, "event");
  await assert.rejects(pool.fire("x", new Uint8Array(5000), false), /exceeds the limit/);
});

test("a spoke agent whose socket closes is marked as failed unless it reconnects within the grace period", async () => {
  const world = new World();
  let pool = await world.instance();
  const first = world.open("a");
  pool.message(first, hello("m1", 1));
  first.closedWith = 1006;
  pool.closed(first);
  world.pass(4000);
  const second = world.open("b");
  pool.message(second, hello("m1", 1));
  assert.deepEqual(world.said, ["join m1", "update m1"]);
  second.closedWith = 1006;
  pool.closed(second);
  assert.equal(world.alarmAt, world.ms + 5000);
  world.pass(5000);
  assert.deepEqual(statuses(pool), ["m1 failed"]);

  world.nodes = [{ name: "m1", id: uuidOf(1), address: "10.0.0.1", isPassing: false }];
  pool = await world.instance();
  assert.deepEqual(statuses(pool), ["m1 failed"]);
  assert.equal(world.alarmAt, world.ms + 3 * DAY_MS);
  world.pass(3 * DAY_MS);
  assert.deepEqual(world.said, ["reap m1"]);
  assert.deepEqual(statuses(pool), []);
});

test("a spoke agent must keep pinging to stay alive while its hub hibernates", async () => {
  const world = new World();
  let pool = await world.instance();
  const a = world.open("a");
  const b = world.open("b");
  pool.message(a, hello("m1", 1));
  pool.message(b, hello("m2", 2));
  for (let minute = 0; minute < 5; minute += 1) {
    pool = await world.instance();
    assert.deepEqual(statuses(pool), ["m1 alive", "m2 alive"]);
    assert.equal(world.alarmAt, world.ms + 60_000);
    // While the hub sleeps, only the alarm can run.
    world.ms += 59_000;
    a.heardAtMs = world.ms;
    b.heardAtMs = world.ms;
    world.ms += 1000;
  }
  a.heardAtMs = world.ms;
  pool = await world.instance();
  world.pass(20_000);
  a.heardAtMs = world.ms;
  world.pass(40_000);
  // a was last heard 40 seconds ago, and b 61 seconds ago.
  assert.deepEqual(statuses(pool), ["m1 failed", "m2 failed"]);
  assert.deepEqual([a.closedWith, b.closedWith], [SILENT, SILENT]);
});

test("hub: members have 30 seconds to reconnect after the runtime drops all sockets", async () => {
  const world = new World();
  world.nodes = [
    { name: "m1", id: uuidOf(1), address: "10.0.0.1", isPassing: true },
    { name: "m2", id: uuidOf(2), address: "10.0.0.2", isPassing: true },
    { name: "m3", id: uuidOf(3), address: "10.0.0.3", isPassing: false },
  ];
  const pool = await world.instance();
  assert.deepEqual(statuses(pool), ["m1 alive", "m2 alive", "m3 failed"]);
  pool.message(world.open("a"), hello("m1", 1));
  world.pass(30_000);
  assert.deepEqual(statuses(pool), ["m1 alive", "m2 failed", "m3 failed"]);
  assert.deepEqual(world.said, ["update m1", "failed m2"]);
});

test("the hub gives a refused spoke agent the reason, and replaces a reconnecting spoke's old socket", async () => {
  const world = new World();
  const pool = await world.instance();
  const a = world.open("a");
  pool.message(a, hello("m1", 1));
  const refused = (text: string): string => {
    const link = world.open(`x${world.links.length}`);
    pool.message(link, text);
    assert.equal(link.closedWith, REFUSED);
    const [said] = link.sent;
    return said?.type === "refused" ? said.why : "";
  };
  assert.match(refused(hello("m2", 2, { dc: "other" })), /this is datacenter 'edge', not 'other'/);
  assert.match(refused(hello("m2", 2, { role: "consul" })), /only clients/);
  assert.match(refused(hello("m1", 2)), /another agent is already named 'm1'/);
  assert.match(refused(hello("m2", 1)), /member 'm1' has the same node id/);
  assert.match(refused(hello("object", 3)), /the datacenter's own/);
  assert.match(refused(hello("m2", 2, { id: "no" })), /not a UUID/);
  assert.match(refused(hello("m2", 2, { long: "x".repeat(7000) })), /too long/);
  assert.match(refused("{"), /message is malformed/);
  assert.match(refused(encodeMessage({ type: "leave" })), /has not sent a hello/);
  const again = world.open("again");
  pool.message(again, hello("m1", 1));
  assert.equal(a.closedWith, REPLACED);
  pool.closed(a);
  world.pass(10_000);
  assert.deepEqual(statuses(pool), ["m1 alive"]);
});

test("a spoke agent can leave, and force-leave -prune removes a failed spoke agent", async () => {
  const world = new World();
  const pool = await world.instance();
  const a = world.open("a");
  const b = world.open("b");
  const c = world.open("c");
  pool.message(a, hello("m1", 1));
  pool.message(b, hello("m2", 2));
  pool.message(c, hello("m3", 3));
  pool.message(a, encodeMessage({ type: "leave" }));
  assert.equal(a.sent.at(-1)?.type, "left");
  assert.deepEqual(statuses(pool), ["m1 left", "m2 alive", "m3 alive"]);
  pool.closed(b);
  world.pass(5000);
  assert.equal(await pool.forceLeave("m2", true), true);
  assert.equal(await pool.forceLeave("nobody", false), false);
  assert.deepEqual(world.said, ["join m1", "join m2", "join m3", "leave m1", "failed m2", "leave m2", "reap m2"]);
  assert.deepEqual(statuses(pool), ["m1 left", "m3 alive"]);
  const last = c.sent.at(-1);
  assert.deepEqual(last?.type === "member" && [last.event, last.member.name], ["reap", "m2"]);
});

test("a spoke agent from before 0.8.0 is refused", async () => {
  const world = new World();
  const pool = await world.instance();
  const link = world.open("a");
  pool.message(link, hello("m1", 1, { levels: "1-5" }));
  assert.match(JSON.stringify(link.sent), /"refused".*Member 'm1' runs a version of Proconsul before 0\.8\.0/);
  assert.deepEqual([link.closedWith, statuses(pool)], [REFUSED, []]);
});
