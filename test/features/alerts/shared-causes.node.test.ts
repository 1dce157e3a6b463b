// Several causes share one alert about the datacenter. Each is sent once.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { LinkStatus } from "../../../src/endpoint/federation-view.ts";
import { FOLLOW_COMMAND } from "../../../src/types/join-preview.ts";
import { EXPIRY_TAG } from "../../../src/features/alerts/client-certificate.ts";
import { TROUBLE_TAG } from "../../../src/features/alerts/client-trouble.ts";
import { ownTrouble } from "../../../src/features/alerts/logic/finding.ts";
import { type AlertInput, AlertMachine } from "../../../src/features/alerts/logic/machine.ts";
import { type Recording, recordOf } from "../../../src/features/alerts/logic/record.ts";
import { newCauses } from "../../../src/features/alerts/logic/shared-causes.ts";
import { linkTrouble } from "../../../src/features/alerts/server/link-trouble.ts";
import type { StoredAlert } from "../../../src/state/tables/alerts.ts";
import { Cluster } from "../../server/cluster.ts";
import { testConfig } from "../../support/agent.ts";
import { alertsBlock, HOOK, receiver, Receivers } from "./support.ts";

const newOnes = (got: Receivers): string[] =>
  got.of("hook").flatMap(({ json }) => / New: (.*)\.$/.exec(json.data.summary)?.[1] ?? []);

test("two links that fail in turn send a message each, and a new leader repeats neither", async (t) => {
  const got = new Receivers();
  const kv_replication = ["dc2", "dc3"].map((from) => ({ from, prefix: `${from}/` }));
  const { kvReplication } = testConfig({ settings: { kv_replication } });
  const alerts = alertsBlock([HOOK, receiver("manager", { format: "alertmanager" })]);
  const cluster = await Cluster.federate(["dc1", "dc2", "dc3"], 1, {
    platformOf: () => ({ fetch: got.fetch }),
    configOf: ({ name }) => (name === "s1" ? { alerts, kvReplication } : {}),
  });
  t.after(() => cluster.stop());
  const [own, ...sources] = cluster.nodes;
  await cluster.advance(5000);
  for (const [at, source] of sources.entries()) {
    await source.crash();
    await cluster.until(() => got.events().length > at, `the message about ${source.name}`, 400_000);
  }
  await cluster.advance(1000);
  await own.crash();
  await own.restart();
  await cluster.advance(200_000);
  assert.deepEqual(got.events(), ["opened replication critical", "raised replication critical"]);
  assert.deepEqual(newOnes(got), ["dc3"]);
  assert.ok(got.of("manager").every(({ text }) => !text.includes("endsAt")));
});

for (const [alert, tag, value] of [
  ["client-agent", TROUBLE_TAG, "servers"],
  ["client-agent", TROUBLE_TAG, "agent-token"],
  ["client-agent", TROUBLE_TAG, "dns-token"],
  ["address", TROUBLE_TAG, "address"],
  ["registrations", TROUBLE_TAG, "registrations"],
  ["client-certificate", EXPIRY_TAG, "1900000000000"],
])
  test(`each agent with ${tag}=${value} is sent once, however many there are`, async (t) => {
    const got = new Receivers();
    const config = { alerts: alertsBlock([HOOK], { clear_after: "150s" }) };
    const cluster = await Cluster.start(1, { config, platformOf: () => ({ fetch: got.fetch }) });
    t.after(() => cluster.stop());
    const { agent } = (await cluster.untilLeader()).running!;
    const { pool } = agent.lan;
    const members = [pool.self];
    Object.defineProperty(pool, "members", { value: members });
    const fail = (names: string, { isNewLeader = false, ms = 120_000 } = {}) => {
      const tags = { [tag]: tag === EXPIRY_TAG ? String(Number(value) + Math.floor(agent.timers.now)) : value };
      members.splice(1, Infinity, ...Array.from(names, (name) => ({ ...pool.self, name: `${name}.test`, tags })));
      // Without receivers, a leader drops all that it has in memory.
      if (isNewLeader)
        for (const alerts of [null, config.alerts]) cluster.nodes[0].running!.reload({ ...agent.config, alerts });
      return cluster.advance(ms);
    };
    for (const names of ["a", "ab", "a", "ab", "b"]) await fail(names);
    await fail("ab", { isNewLeader: true });
    assert.deepEqual(newOnes(got), ["b.test"], "a cause that flaps is not new");
    await fail("abcde");
    await fail("abcde", { isNewLeader: true });
    await fail("abcdf", { ms: 240_000 });
    await fail("abcdef");
    assert.deepEqual(newOnes(got).slice(1), ["c.test, d.test and e.test", "f.test", "e.test"]);
    await fail("abcdefg", { isNewLeader: true });
    await fail("", { ms: 240_000 });
    assert.deepEqual(got.events(), [
      `opened ${alert} critical`,
      ...Array(5).fill(`raised ${alert} critical`),
      `closed ${alert} recovered`,
    ]);
  });

test("a server that fails as another returns is sent once", async (t) => {
  const got = new Receivers();
  const config = { alerts: alertsBlock([HOOK], { after: "10s" }), bootstrapExpect: 3 };
  const cluster = await Cluster.start(3, { config, platformOf: () => ({ fetch: got.fetch }) });
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  const failing = { name: "a", voter: true, healthy: false };
  const { group } = leader.server;
  Object.defineProperty(group, "health", { value: { ...group.health, failureTolerance: 0, servers: [failing] } });
  await cluster.advance(15_000);
  failing.name = "b";
  await cluster.advance(15_000);
  for (const alerts of [null, config.alerts]) leader.running!.reload({ ...leader.running!.agent.config, alerts });
  await cluster.advance(15_000);
  assert.deepEqual(newOnes(got), ["b"]);
});

const FAILING = { kind: "kv", state: "failing", failures: 3, lagMs: null, lastSuccessMs: null, lastError: "no path" };
const link = (source: string, more: object = {}) => ({ ...FAILING, source, ...more }) as LinkStatus;

test("a new leader repeats no cause of a link, but sends another reason for the same link", () => {
  const links = [
    link("a", { kind: "primary" }),
    link("b", { kind: "acl", lastError: "ACL not found" }),
    link("c", { lastError: `run "${FOLLOW_COMMAND}"` }),
  ];
  const newAmong = (...failing: LinkStatus[]) => {
    const clocks = new Map();
    const [, finding] = ownTrouble("replication", linkTrouble(failing, 0)!, []);
    const marks = { clocks, set: clocks.set.bind(clocks) };
    return newCauses(marks, finding, linkTrouble(links, 0)!.text, 0).map(({ kind, name }) => `${kind} ${name}`);
  };
  for (const each of links) assert.deepEqual(newAmong(each), []);
  assert.deepEqual(newAmong(...links, link("d")), ["link d"]);
  assert.deepEqual(newAmong(links[0], link("c", { lastError: "ACL not found" })), ["link c", "link-token c"]);
});

test("a server that is evicted all the time sends each link once, also beyond the end of the summary", () => {
  const { receivers } = alertsBlock([HOOK])!;
  const saved = new Map<string, number>();
  const sent: string[] = [];
  let open: readonly StoredAlert[] = [];
  let nowMs = 0;
  const step = (machine: AlertMachine, input: AlertInput): void => {
    for (const effect of machine.step(nowMs, input))
      if (effect.type === "record") {
        const recording = { receivers, wallMs: nowMs, changes: new Map(), newId: () => "id" } as unknown as Recording;
        const { alerts, messages } = recordOf(effect.decisions, recording);
        open = alerts;
        sent.push(...messages.map(({ Event, Summary }) => Summary.split(" New: ")[1] ?? Event));
        step(machine, { type: "stored", alerts: [["datacenter/replication", alerts[0]]] });
        step(machine, { type: "recorded", isOk: true });
      } else if (effect.sinceMs === null) saved.delete(effect.name);
      else saved.set(effect.name, effect.sinceMs);
  };
  for (let wake = 0; wake < 18; wake++) {
    const machine = new AlertMachine({ afterMs: 30, clearAfterMs: 60, receivers: ["hook"] }, open, saved);
    // All links but the first take long to fail again.
    for (const failures of [0, 3]) {
      const others = Array.from("bcdef".slice(0, wake / 3), (name) => link(name, { failures }));
      const trouble = linkTrouble([link("a"), ...others], 0)!;
      nowMs += 100;
      step(machine, { type: "found", found: [ownTrouble("replication", trouble, receivers)] });
      step(machine, { type: "timeout" });
    }
  }
  assert.deepEqual(sent, ["opened", "b.", "c.", "d.", "e.", "f."]);
});
