// Anti-entropy against a catalog with faults, on virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { AntiEntropy } from "../../../src/agent/local/anti-entropy.ts";
import type { NodeIdentity, SyncTokens } from "../../../src/agent/local/catalog-diff.ts";
import { LocalState } from "../../../src/agent/local/local-state.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { Random } from "../../../src/util/random.ts";
import { FakeCatalog, gate } from "./fake-catalog.ts";
import { check, recordingLogger, service, settle, VirtualTime } from "./local-fixture.ts";

const noLeader = (): never => {
  throw new OperationalError("no-leader", "No cluster leader");
};
const denied = (): never => {
  throw new OperationalError("permission-denied", "Permission denied");
};

class World {
  readonly time = new VirtualTime();
  readonly catalog = new FakeCatalog();
  readonly local = new LocalState({ nodeName: "n1" });
  readonly log = recordingLogger();
  readonly bugs: unknown[] = [];
  nodes = 1;
  identity: NodeIdentity = {
    ID: "id-1",
    Node: "n1",
    Address: "127.0.0.1",
    Datacenter: "dc1",
    TaggedAddresses: { lan: "127.0.0.1" },
    Meta: null,
  };
  readonly sync: AntiEntropy;

  constructor(tokens: SyncTokens = { agent: "", default: "", configFile: "" }, seed = 1) {
    this.sync = new AntiEntropy({
      local: this.local,
      identity: () => this.identity,
      clusterSize: () => this.nodes,
      catalog: this.catalog,
      tokens,
      platform: this.time,
      timers: this.time.timers,
      random: new Random(seed),
      logger: this.log.logger,
      failed: (error) => this.bugs.push(error),
    });
  }

  async started(): Promise<this> {
    this.sync.start();
    await settle();
    return this;
  }

  /** Asserts that the catalog matches the local state exactly. */
  agrees(): void {
    assert.deepEqual(
      [...this.catalog.services.keys()].filter((id) => id !== "consul").sort(),
      [...this.local.services.keys()].sort(),
    );
    for (const [id, { service }] of this.local.services)
      assert.equal(this.catalog.services.get(id)?.Port, service.Port, id);
    const ids = [...this.catalog.checks.keys()].filter((id) => id !== "serfHealth");
    assert.deepEqual(ids.sort(), [...this.local.checks.keys()].sort());
    for (const [id, { check }] of this.local.checks) {
      const remote = this.catalog.checks.get(id);
      assert.deepEqual(
        [remote?.Status, remote?.Output, remote?.ServiceID],
        [check.Status, check.Output, check.ServiceID],
        id,
      );
    }
    assert.deepEqual(this.bugs, []);
  }
}

test("an agent syncs its node, services and checks to the catalog once at startup", async () => {
  const world = new World({ agent: "a", default: "u", configFile: "" });
  world.local.addService(service({ Name: "web", Check: { TTL: "1s" } }));
  world.local.addCheck(check({ Name: "mem", TTL: "1s" }), "own", "remote");
  await world.started();
  assert.deepEqual(world.catalog.taken(), [
    "services?",
    "checks?",
    "+ node by a",
    "+ web /service:web by u",
    "+ node /mem by own",
  ]);
  world.agrees();
  assert.deepEqual(world.log.lines, [
    "info Synced node info",
    "info Synced service service=web",
    "info Synced check check=mem",
  ]);
  await world.time.advance(59_000);
  assert.deepEqual(world.catalog.taken(), []);
  await world.time.advance(61_000);
  assert.deepEqual(world.catalog.taken(), ["services?", "checks?"]);
});

test("registrations and check statuses sync to the catalog immediately, but output changes are delayed", async () => {
  const world = await new World().started();
  world.catalog.taken();
  world.local.addService(service({ Name: "web", Checks: [{ TTL: "1s" }, { TTL: "2s" }] }));
  await settle();
  assert.deepEqual(world.catalog.taken(), ["+ web /service:web:1 /service:web:2"]);
  world.local.updateCheck("service:web:1", "passing", "ok", "now");
  await settle();
  assert.deepEqual(world.catalog.taken(), ["+ web /service:web:1"]);
  world.local.updateCheck("service:web:1", "passing", "new", "deferred");
  await settle();
  assert.deepEqual(world.catalog.taken(), []);
  // A full sync does not send deferred updates.
  await world.time.advance(120_000);
  assert.deepEqual(world.catalog.taken(), ["services?", "checks?"]);
  world.local.updateCheck("service:web:1", "passing", "new", "now");
  await settle();
  assert.deepEqual(world.catalog.taken(), ["+ web /service:web:1"]);
  world.agrees();
});

test("a deregistration syncs immediately, and the next full sync removes unknown catalog entries", async () => {
  const world = new World();
  world.local.addService(service({ Name: "web", Check: { TTL: "1s" } }));
  await world.started();
  const web = world.catalog.services.get("web");
  const own = world.catalog.checks.get("service:web");
  assert.ok(web !== undefined && own !== undefined);
  world.catalog.services.set("consul", { ...web, ID: "consul", Service: "consul" });
  world.catalog.services.set("old", { ...web, ID: "old" });
  world.catalog.checks.set("serfHealth", { ...own, CheckID: "serfHealth", ServiceID: "" });
  world.catalog.checks.set("old", { ...own, CheckID: "old", ServiceID: "old" });
  world.catalog.checks.set("stray", { ...own, CheckID: "stray", ServiceID: "" });
  world.catalog.taken();
  await world.time.advance(120_000);
  assert.deepEqual(world.catalog.taken(), ["services?", "checks?", "- old", "- /stray"]);
  world.local.removeService("web");
  await settle();
  assert.deepEqual(world.catalog.taken(), ["- web"]);
  assert.deepEqual(
    [[...world.catalog.services.keys()], [...world.catalog.checks.keys()]],
    [["consul"], ["serfHealth"]],
  );
  assert.deepEqual([world.local.removedServices.size, world.local.removedChecks.size], [0, 0]);
});

test("anti-entropy reverts external changes to the agent's catalog entries", async () => {
  const world = new World();
  world.local.addService(service({ Name: "web", Port: 80, Check: { TTL: "1s" } }));
  await world.started();
  (world.catalog.services.get("web") as { Port: number }).Port = 1;
  world.catalog.checks.delete("service:web");
  world.catalog.taken();
  await world.time.advance(120_000);
  assert.deepEqual(world.catalog.taken(), ["services?", "checks?", "+ web /service:web"]);
  world.agrees();
  world.catalog.node = null;
  world.catalog.services.clear();
  world.catalog.checks.clear();
  await world.time.advance(120_000);
  world.agrees();
  assert.equal(world.catalog.node?.["Address"], "127.0.0.1");
});

test("a change of the node's information syncs to the catalog at once", async () => {
  const world = await new World().started();
  world.catalog.taken();
  world.identity = { ...world.identity, Meta: { rack: "r2" } };
  world.sync.nodeChanged();
  await settle();
  assert.deepEqual(world.catalog.taken(), ["+ node"]);
  assert.deepEqual(world.catalog.node?.Meta, { rack: "r2" });
});

test("node information that changes during a catalog sync is sent again", async () => {
  const world = new World();
  const held = gate();
  world.catalog.fault = (call) => (call === "+ node" ? held.opened : undefined);
  await world.started();
  world.identity = { ...world.identity, Meta: { rack: "r3" } };
  world.sync.nodeChanged();
  held.open();
  await settle();
  assert.deepEqual(world.catalog.node?.Meta, { rack: "r3" });
});

test("a node update denied by ACLs is logged and does not block service sync", async () => {
  const world = new World();
  world.catalog.fault = (call) => (call === "+ node" ? denied() : undefined);
  await world.started();
  world.local.addService(service({ Name: "a" }));
  await settle();
  assert.deepEqual(world.catalog.taken(), ["services?", "checks?", "+ node", "+ a"]);
  assert.ok(world.log.lines.some((line) => line.startsWith("warn Node info update blocked by ACLs error=")));
});

test("with EnableTagOverride the agent adopts and keeps the catalog's tags", async () => {
  const world = new World();
  world.local.addService(service({ Name: "web", Tags: ["a"], EnableTagOverride: true, Check: { TTL: "1s" } }));
  await world.started();
  (world.catalog.services.get("web") as { Tags: string[] }).Tags = ["z"];
  world.catalog.taken();
  let heard = 0;
  world.local.watchService("web", () => (heard += 1));
  await world.time.advance(120_000);
  assert.deepEqual(world.catalog.taken(), ["services?", "checks?"]);
  assert.deepEqual([world.local.requireService("web").service.Tags, heard], [["z"], 1]);
  world.local.updateCheck("service:web", "passing", "", "now");
  await settle();
  assert.deepEqual(world.catalog.services.get("web")?.Tags, ["z"]);
});

test("a failed catalog update is retried after 15 to 30 seconds without blocking other updates", async () => {
  const world = new World();
  world.local.addService(service({ Name: "a" }));
  world.local.addService(service({ Name: "b" }));
  world.catalog.fault = (call) => (call === "+ a" ? noLeader() : undefined);
  await world.started();
  assert.deepEqual(world.catalog.taken(), ["services?", "checks?", "+ node", "+ a", "+ b"]);
  assert.ok(world.log.lines.includes("warn Syncing service failed. service=a error=No cluster leader"));
  world.catalog.fault = () => {};
  await world.time.advance(14_999);
  assert.deepEqual(world.catalog.taken(), []);
  await world.time.advance(15_001);
  assert.deepEqual(world.catalog.taken(), ["services?", "checks?", "+ a"]);
  world.agrees();
});

test("an agent syncs nothing to the catalog without a leader, and a new server triggers a sync", async () => {
  const world = new World();
  world.local.addService(service({ Name: "a" }));
  world.catalog.fault = noLeader;
  await world.started();
  assert.deepEqual(world.catalog.taken(), ["services?"]);
  assert.ok(world.log.lines.some((line) => line.startsWith("error failed to sync remote state")));
  world.catalog.fault = () => {};
  world.sync.serverUp();
  await world.time.advance(3000);
  world.agrees();
});

test("anti-entropy skips services and checks when the node registration fails", async () => {
  const world = new World();
  world.local.addService(service({ Name: "a" }));
  world.catalog.fault = (call) => (call === "+ node" ? noLeader() : undefined);
  await world.started();
  assert.deepEqual(world.catalog.taken(), ["services?", "checks?", "+ node"]);
});

test("a service or check that the servers reject does not block the rest of the catalog sync", async () => {
  const world = await new World().started();
  world.catalog.fault = (call) => {
    if (call === "+ bad") throw new OperationalError("refused", "Invalid service address");
  };
  world.local.addService(service({ Name: "bad" }));
  await settle();
  world.catalog.taken();
  world.local.addService(service({ Name: "good" }));
  await settle();
  assert.deepEqual(world.catalog.taken(), ["+ bad", "+ good"]);
  await world.time.advance(30_000);
  assert.deepEqual(world.catalog.taken(), ["services?", "checks?", "+ bad"]);
});

test("a service change that ACLs deny is not retried until the next full catalog sync", async () => {
  const world = new World();
  world.local.addService(service({ Name: "a" }));
  world.local.addService(service({ Name: "b" }));
  await world.started();
  world.catalog.fault = (call) => (/^[+-] a/.test(call) ? denied() : undefined);
  world.catalog.taken();
  world.local.addService(service({ Name: "a", Port: 1 }));
  await settle();
  world.local.addService(service({ Name: "b", Port: 1 }));
  await settle();
  assert.deepEqual(world.catalog.taken(), ["+ a", "+ b"]);
  assert.ok(
    world.log.lines.some((line) => line.startsWith("warn Service registration blocked by ACLs service=a error=")),
  );
  await world.time.advance(120_000);
  assert.deepEqual(world.catalog.taken(), ["services?", "checks?", "+ a"]);
  world.local.removeService("a");
  await settle();
  world.local.removeService("b");
  await settle();
  assert.deepEqual(world.catalog.taken(), ["- a", "- b"]);
  await world.time.advance(120_000);
  assert.deepEqual(world.catalog.taken(), ["services?", "checks?", "- a"]);
  world.catalog.fault = () => {};
  await world.time.advance(120_000);
  world.agrees();
  assert.equal(world.local.removedServices.size, 0);
});

test("a service or check that changes during its catalog sync is synced again", async () => {
  const world = new World();
  world.local.addService(service({ Name: "web", Check: { TTL: "1s" } }));
  const held = gate();
  world.catalog.fault = (call) => (call.startsWith("+ web") ? held.opened : undefined);
  await world.started();
  world.local.updateCheck("service:web", "passing", "later", "now");
  world.local.addService(service({ Name: "web", Port: 99 }));
  held.open();
  await settle();
  world.agrees();
  assert.equal(world.catalog.services.get("web")?.Port, 99);
});

test("a service or check that changes during a catalog read is not marked as in sync", async () => {
  const world = new World();
  world.local.addService(service({ Name: "web", Port: 1 }));
  await world.started();
  const held = gate();
  world.catalog.fault = (call) => (call === "checks?" ? held.opened : undefined);
  await world.time.advance(120_000);
  world.local.addService(service({ Name: "new" }));
  world.local.addService(service({ Name: "web", Port: 2 }));
  held.open();
  await settle();
  world.agrees();
});

test("a service that is re-registered during its deregistration remains in the catalog", async () => {
  const world = new World();
  world.local.addService(service({ Name: "web" }));
  await world.started();
  const held = gate();
  world.catalog.fault = (call) => (call === "- web" ? held.opened : undefined);
  world.local.removeService("web");
  await settle();
  world.local.addService(service({ Name: "web", Port: 5 }));
  held.open();
  await settle();
  world.agrees();
});

test("re-registering a removed service before the next sync deletes its old checks from the catalog", async () => {
  const world = new World();
  world.local.addService(
    service({
      Name: "web",
      Checks: [
        { CheckID: "old", TTL: "1s" },
        { CheckID: "kept", TTL: "1s" },
      ],
    }),
  );
  await world.started();
  const held = gate();
  world.catalog.fault = (call) => (call === "+ other" ? held.opened : undefined);
  world.local.addService(service({ Name: "other" }));
  await settle();
  world.local.removeService("web");
  world.local.addService(service({ Name: "web", Checks: [{ CheckID: "new", TTL: "1s" }] }));
  world.local.addCheck(check({ Name: "kept", TTL: "1s" }), "", "remote");
  held.open();
  await settle();
  world.agrees();
});

test("changes made while the catalog sync is paused are sent together", async () => {
  const world = await new World().started();
  world.catalog.taken();
  const held = gate();
  const done = world.sync.paused(() => {
    world.local.addService(service({ Name: "a" }));
    return held.opened.then(() => 7);
  });
  held.open();
  assert.equal(await done, 7);
  await settle();
  assert.deepEqual(world.catalog.taken(), ["+ a"]);
  assert.throws(() => world.sync.paused(() => noLeader()), OperationalError);
  world.local.addService(service({ Name: "b" }));
  await settle();
  assert.deepEqual(world.catalog.taken(), ["+ b"]);
});

test("in a large cluster, agents spread their syncs to a new server over more than 3 seconds", async () => {
  let late = 0;
  for (let seed = 1; seed <= 20; seed += 1) {
    const world = await new World(undefined, seed).started();
    world.catalog.taken();
    world.nodes = 8192;
    world.sync.serverUp();
    await world.time.advance(3000);
    if (world.catalog.taken().length === 0) late += 1;
  }
  assert.ok(late > 10, `${late} of 20 waited longer`);
});

test("a stopped catalog sync sends nothing more", async () => {
  const world = new World();
  for (const name of "abcdefghij") world.local.addService(service({ Name: name }));
  const held = gate();
  world.catalog.fault = (call) => (call === "+ b" ? held.opened : undefined);
  await world.started();
  world.sync.stop();
  held.open();
  await world.time.advance(600_000);
  world.local.addService(service({ Name: "k" }));
  await settle();
  const underWay = Array.from("abcdefgh", (name) => `+ ${name}`);
  assert.deepEqual(world.catalog.taken(), ["services?", "checks?", "+ node", ...underWay]);
  assert.equal(world.time.timers.pending, 0);
});

test("the catalog sync reports an unexpected exception in a call, and continues", async () => {
  const world = new World();
  world.catalog.fault = () => {
    throw new TypeError("x is not a function");
  };
  await world.started();
  assert.equal(world.bugs.length, 1);
  world.bugs.length = 0;
  world.catalog.fault = () => {};
  await world.time.advance(30_000);
  world.agrees();
});

test("the catalog converges on the agent's state after random faults end", async () => {
  for (let seed = 1; seed <= 30; seed += 1) {
    const random = new Random(seed);
    const world = new World(undefined, seed);
    world.catalog.fault = async () => {
      for (let turns = random.below(4); turns > 0; turns -= 1) await Promise.resolve();
      const chance = random.below(10);
      if (chance === 0) noLeader();
      if (chance === 1) denied();
    };
    await world.started();
    for (let step = 0; step < 150; step += 1) {
      const id = `s${random.below(4)}`;
      const checkId = `c${random.below(4)}`;
      switch (random.below(7)) {
        case 0:
          world.local.addService(service({ Name: id, Port: random.below(100) + 1, Check: { TTL: "1s" } }));
          break;
        case 1:
          if (world.local.services.has(id)) world.local.removeService(id);
          break;
        case 2:
          world.local.addCheck(check({ Name: checkId, TTL: "1s" }), "", "remote");
          break;
        case 3:
          if (world.local.checks.has(checkId)) world.local.removeCheck(checkId);
          break;
        case 4:
          world.local.updateCheck(`service:${id}`, random.below(2) === 0 ? "passing" : "warning", `${step}`, "now");
          break;
        case 5:
          world.local.updateCheck(checkId, "passing", `${step}`, "now");
          break;
        default:
          await world.time.advance(random.below(40_000));
      }
      for (let turns = random.below(8); turns > 0; turns -= 1) await Promise.resolve();
    }
    world.catalog.fault = () => {};
    // A failure is retried within 30 seconds, and an ACL denial at the next full sync.
    await world.time.advance(300_000);
    world.agrees();
    assert.equal(world.local.removedServices.size + world.local.removedChecks.size, 0);
  }
});

for (const code of ["outcome-unknown", "unreachable", "timeout"] as const)
  test(`a catalog update that fails with ${code} gets a single early retry within 3 seconds`, async () => {
    const world = await new World().started();
    const fail = (): never => {
      throw new OperationalError(code, "no reply");
    };
    // The second round shows that a sync that works earns the early retry again.
    for (const Name of ["web", "db"]) {
      world.catalog.taken();
      world.catalog.fault = fail;
      world.local.addService(service({ Name }));
      await settle();
      await world.time.advance(3000);
      assert.deepEqual(world.catalog.taken(), [`+ ${Name}`, "services?"]);
      world.catalog.fault = () => {};
      await world.time.advance(11_000);
      assert.deepEqual(world.catalog.taken(), []);
      await world.time.advance(20_000);
      world.agrees();
    }
  });

test("up to eight services are sent together, after the removals and before the checks", async () => {
  const world = new World();
  world.local.addService(service({ Name: "old" }));
  await world.started();
  world.catalog.taken();
  let held = gate();
  world.catalog.fault = () => held.opened;
  world.local.removeService("old");
  for (let at = 0; at < 10; at += 1) world.local.addService(service({ Name: `s${at}` }));
  world.local.addCheck(check({ Name: "mem", TTL: "1s" }), "", "remote");
  const rounds: string[] = [];
  for (let round = 0; round < 5; round += 1) {
    await settle();
    rounds.push(world.catalog.taken().join(" "));
    const { open } = held;
    held = gate();
    open();
  }
  assert.deepEqual(rounds, ["- old", "+ s0 + s1 + s2 + s3 + s4 + s5 + s6 + s7", "+ s8 + s9", "+ node /mem", ""]);
  world.agrees();
});

test("a service that fails among others is retried alone", async () => {
  const world = await new World().started();
  world.catalog.fault = (call) => (call === "+ b" ? noLeader() : undefined);
  for (const Name of ["a", "b", "c"]) world.local.addService(service({ Name }));
  await settle();
  assert.deepEqual([...world.catalog.services.keys()], ["a", "c"]);
  world.catalog.fault = () => {};
  world.catalog.taken();
  await world.time.advance(30_000);
  assert.deepEqual(world.catalog.taken(), ["services?", "checks?", "+ b"]);
  world.agrees();
});
