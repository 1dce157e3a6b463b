// Receivers that fail, clocks that jump, a store that takes no writes, and a server that sleeps.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryLogStore } from "../../../src/host/memory-store.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { NO_MIGRATION } from "../../../src/features/migration/live/leader-task.ts";
import { aclOn, manage } from "../../agent/acl/fixture.ts";
import { startTestAgent } from "../../support/agent.ts";
import { BACKUP, MemoryObjects } from "../backup/support.ts";
import { onTables } from "../history/journal-fixture.ts";
import {
  CHAT,
  HOOK,
  receiver,
  Receivers,
  reload,
  SECRET,
  remove,
  setInstance,
  statusAt,
  withAlerts,
} from "./support.ts";

const ONE = { receivers: [HOOK] };
const DAY_MS = 86_400_000;

test("a receiver that fails gets the same message again, in order, and holds up no other", () =>
  withAlerts({ receivers: [HOOK, receiver("slow"), receiver("good")] }, async (agent, got) => {
    got.answer("hook", 500);
    got.replies.set("slow", () => new Promise(() => {}));
    await setInstance(agent, "web-1", "critical");
    await agent.advance(62_000);
    // After 0, 1, 3, 7, 15 and 31 seconds.
    assert.equal(got.of("hook").length, 6);
    const { Alerts, Receivers: states } = await statusAt(agent);
    assert.deepEqual(Alerts[0]!.Deliveries.slice(0, 2), [
      { Receiver: "hook", State: "pending", Attempts: 6, LastError: "it answered 500" },
      { Receiver: "slow", State: "pending", Attempts: 2, LastError: "no answer within 10s" },
    ]);
    assert.equal(states!.map(({ State }) => State).join(), "retrying,retrying,ok");
    await setInstance(agent, "web-1", "passing");
    await agent.advance(61_000);
    assert.deepEqual(got.events("good"), ["opened web outage", "closed web recovered"]);
    assert.equal(new Set(got.of("hook").map(({ headers }) => headers.get("webhook-id"))).size, 1);
    got.replies.clear();
    got.all.length = 0;
    await agent.advance(120_000);
    for (const name of ["hook", "slow"])
      assert.deepEqual(got.events(name), ["opened web outage", "closed web recovered"]);
  }));

test("Retry-After is obeyed, and a reload ends the pause", () =>
  withAlerts(ONE, async (agent, got) => {
    got.answer("hook", 429, { "retry-after": "100" });
    await setInstance(agent, "web-1", "critical");
    await agent.advance(129_000);
    assert.equal(got.all.length, 1);
    got.answer("hook", 503, { "retry-after": new Date(agent.platform.wall() + 500_000).toUTCString() });
    await agent.advance(490_000);
    assert.equal(got.all.length, 2);
    await reload(agent, { receivers: [{ ...HOOK, url: "https://mended.example.com" }] });
    assert.deepEqual(got.events("mended"), ["opened web outage"]);
  }));

for (const status of [404, 408, 521])
  test(`the status ${status}, as from a proxy during a deployment, loses no message`, () =>
    withAlerts(ONE, async (agent, got) => {
      let asked = 0;
      got.replies.set("hook", () => new Response(null, { status: ++asked === 1 ? status : 200 }));
      await setInstance(agent, "web-1", "critical");
      await agent.advance(41_000);
      const { Alerts } = await statusAt(agent);
      assert.deepEqual([asked, Alerts[0]!.Deliveries[0]!.State], [2, "delivered"]);
    }));

for (const status of [302, 400, 410])
  test(`the status ${status} is not retried, and shows in the list, the log and a metric`, () =>
    withAlerts(ONE, async (agent, got) => {
      got.answer("hook", status, { location: "https://elsewhere.example.com" });
      await setInstance(agent, "web-1", "critical");
      await agent.advance(41_000);
      assert.match((await manage(agent, "GET", "agent/metrics")).text, /alerts\.failed/);
      await agent.advance(60_000);
      const { Alerts, Receivers: states } = await statusAt(agent);
      assert.deepEqual([got.all.length, Alerts[0]!.Deliveries[0]!.State, states![0]!.State], [1, "failed", "failed"]);
      assert.match(Alerts[0]!.Deliveries[0]!.LastError, new RegExp(`answered ${status}`));
      assert.ok(agent.platform.logs.some(({ message }) => message === "gave up sending alerts"));
    }));

test("a message is given up after a day, but not at once if the clock jumps", async () => {
  let wallMs = Date.UTC(2030, 0, 1);
  await withAlerts(
    ONE,
    async (agent, got) => {
      got.answer("hook", 500);
      await setInstance(agent, "web-1", "critical");
      await agent.advance(31_000);
      wallMs += 2 * DAY_MS;
      await agent.advance(600_000);
      assert.equal((await statusAt(agent)).Alerts[0]!.Deliveries[0]!.State, "pending");
      await agent.advance(2 * 3_600_000);
      const [delivery] = (await statusAt(agent)).Alerts[0]!.Deliveries;
      assert.deepEqual([delivery!.State, delivery!.Attempts, got.all.length], ["failed", 24, 24]);
    },
    { platform: { wall: () => wallMs } },
  );
});

test("a message from a clock that was days behind does not age the messages before it", async () => {
  let wallMs = Date.UTC(2030, 0, 3);
  await withAlerts(
    ONE,
    async (agent, got) => {
      got.answer("hook", 500);
      await setInstance(agent, "web-1", "critical");
      await agent.advance(31_000);
      wallMs -= 2 * DAY_MS;
      await setInstance(agent, "web-1", "passing");
      await agent.advance(61_000);
      wallMs += 2 * DAY_MS;
      await agent.advance(2 * 3_600_000);
      got.replies.clear();
      got.all.length = 0;
      await agent.advance(600_000);
      assert.deepEqual(got.events("hook"), ["opened web outage", "closed web recovered"]);
    },
    { platform: { wall: () => wallMs } },
  );
});

test("a message from a clock that was a year ahead does not keep old messages queued", async () => {
  let wallMs = Date.UTC(2031, 0, 1);
  await withAlerts(
    ONE,
    async (agent, got) => {
      got.answer("hook", 500);
      await setInstance(agent, "web-1", "critical");
      await agent.advance(31_000);
      wallMs -= 365 * DAY_MS;
      await setInstance(agent, "web-1", "passing");
      await agent.advance(61_000);
      wallMs += DAY_MS;
      await agent.advance(2 * 3_600_000);
      got.replies.clear();
      got.all.length = 0;
      await setInstance(agent, "web-1", "critical");
      await agent.advance(600_000);
      assert.deepEqual(got.events("hook"), ["opened web outage"]);
    },
    { platform: { wall: () => wallMs } },
  );
});

test("a clock that is set back holds up no message", async () => {
  let wallMs = Date.UTC(2030, 0, 1);
  await withAlerts(
    { receivers: [CHAT] },
    async (agent, got) => {
      await setInstance(agent, "web-1", "critical");
      await agent.advance(31_000);
      wallMs -= DAY_MS;
      await agent.advance(5000);
      await setInstance(agent, "web-1", "passing");
      await agent.advance(66_000);
      assert.deepEqual(got.texts().slice(1), ["dc1: web has recovered after 0 s."]);
    },
    { platform: { wall: () => wallMs } },
  );
});

test("no log line, reply or error shows a URL or a secret", () => {
  const hook = { name: "hook", url: "https://user:p%40ss%@hook.hidden-host.example.com/hidden-path", secret: SECRET };
  return withAlerts(
    { receivers: [hook], heartbeat_url: "https://beat.example.com/hidden-path" },
    async (agent, got) => {
      const fail = () =>
        Promise.reject(
          new Error(`error for url (${got.all.at(-1)!.url}): ENOTFOUND ${new URL(got.all.at(-1)!.url).host}`),
        );
      for (const name of ["hook", "beat"]) got.replies.set(name, fail);
      await setInstance(agent, "web-1", "critical");
      await agent.advance(61_000);
      assert.equal(got.of("hook")[0]!.headers.get("authorization"), `Basic ${btoa("user:p@ss%")}`);
      const shown = [JSON.stringify(agent.platform.logs), (await manage(agent, "PUT", "alerts/test/hook")).text];
      for (const path of ["alerts", "agent/self", "agent/metrics", "history"])
        shown.push((await manage(agent, "GET", path)).text);
      assert.match(shown[0]!, /failed to call the heartbeat/);
      assert.match(shown[1]!, /ENOTFOUND \S+hidden/);
      assert.doesNotMatch(shown.join(), /hidden-path|hidden-host|p%40ss|MfKQ9/);
    },
  );
});

test("a leader with a full disk says so by itself, stops its heartbeat, and catches up later", () => {
  const log = new MemoryLogStore();
  const append = log.append.bind(log);
  let isFull = false;
  log.append = (batch) =>
    isFull ? Promise.reject(new OperationalError("disk-full", "the disk is full")) : append(batch);
  return withAlerts(
    { ...ONE, heartbeat_url: "https://beat.example.com/x" },
    async (agent, got) => {
      await agent.advance(11_000);
      await setInstance(agent, "web-1", "critical");
      isFull = true;
      await agent.advance(200_000);
      assert.deepEqual([got.events(), got.of("beat").length], [["opened storage critical"], 1]);
      const { State, Reason } = await statusAt(agent);
      assert.match(`${State} ${Reason}`, /^blocked The leader cannot record alerts: .*disk/);
      assert.match((await agent.fetch("GET", "/v1/alerts")).json().Reason, /^A token with operator/);
      isFull = false;
      await agent.advance(100_000);
      assert.deepEqual(got.events().slice(1), ["opened web outage", "closed storage recovered"]);
      assert.equal((await statusAt(agent)).State, "on");
      assert.ok(got.of("beat").length > 1);
    },
    { log, config: { acl: aclOn() } },
  );
});

test("the catalog of a frozen store opens and closes nothing", () =>
  withAlerts(ONE, async (agent, got) => {
    const phase = (Phase: "front" | "lead", epoch: number) =>
      agent.agent.server.write({
        type: "migration.set",
        epoch,
        record: { ...NO_MIGRATION, Phase, Epoch: epoch + 1 },
        minIndex: 0,
        raisesIndexes: false,
      });
    await setInstance(agent, "web-1", "critical");
    await agent.advance(10_000);
    await phase("front", 0);
    await agent.advance(60_000);
    assert.deepEqual(got.events(), []);
    assert.match((await statusAt(agent)).Reason, /migration/);
    await phase("lead", 1);
    await agent.advance(31_000);
    assert.deepEqual(got.events(), ["opened web outage"]);
  }));

test("a server that sleeps keeps its deadlines, and sets no alarm when nothing is due", async () => {
  const stores = onTables();
  const got = new Receivers();
  const startMs = Date.UTC(2030, 0, 1);
  let wallMs = startMs;
  let alarmMs = Infinity;
  /** Starts the agent for one second. */
  const wake = async (use = async (_agent): Promise<unknown> => null) => {
    const platform = { ...stores.platform, fetch: got.fetch, alarmAt: () => {} };
    const agent = await startTestAgent({
      ...stores,
      settings: { alerts: { receivers: [CHAT] } },
      platform,
      startMs: wallMs,
      seed: wallMs % 9973,
    });
    await use(agent);
    await agent.advance(1000);
    Object.assign(agent.platform, { alarmAt: (at) => (alarmMs = wallMs + (at ?? Infinity)) });
    agent.agent.timers.setAlarm();
    await agent.stop();
  };
  const times: number[] = [];
  got.replies.set(
    "chat",
    () =>
      new Response(null, {
        status: times.push((wallMs - startMs) / 1000) < 3 ? 429 : 200,
        headers: { "retry-after": "40" },
      }),
  );
  await wake((agent) => setInstance(agent, "web-1", "critical"));
  wallMs += 10_000;
  await wake();
  for (let wakes = 0; wakes < 6 && Number.isFinite(alarmMs); wakes++) {
    wallMs = alarmMs;
    await wake();
  }
  assert.deepEqual(times.map(Math.floor), [35, 75, 115]);
  assert.equal(alarmMs, Infinity);
  await wake(async (agent) => {
    const [{ State, LastAttempt }] = (await statusAt(agent)).Receivers!;
    assert.deepEqual([State, Math.floor((Date.parse(LastAttempt!) - startMs) / 1000)], ["ok", 115]);
  });
  wallMs += DAY_MS;
  await wake((agent) => setInstance(agent, "web-1", "passing"));
  assert.equal(Math.floor((alarmMs - wallMs) / 1000), 60);
});

for (const vanishes of [false, true])
  test(`a server that sleeps between all steps tells of a service that keeps ${vanishes ? "vanishing" : "failing"}`, async () => {
    const stores = onTables();
    const got = new Receivers();
    let wallMs = Date.UTC(2030, 0, 1);
    const wake = async (untilNextMs: number, use: (agent) => unknown) => {
      const platform = { ...stores.platform, fetch: got.fetch, alarmAt: () => {} };
      const options = { ...stores, settings: { alerts: ONE }, platform, startMs: wallMs, seed: wallMs % 9973 };
      const agent = await startTestAgent(options);
      await use(agent);
      await agent.advance(1000);
      await agent.stop();
      wallMs += untilNextMs;
    };
    for (let round = 0; round < 6; round++) {
      await wake(2000, (agent) => setInstance(agent, "web-1", "passing"));
      await wake(20_000, (agent) => (vanishes ? remove(agent, "app") : setInstance(agent, "web-1", "critical")));
      await wake(2000, () => {});
    }
    assert.deepEqual(got.events(), ["opened web outage"]);
  });

test("a certificate in its last tenth opens an alert", async () => {
  const nowMs = Date.UTC(2030, 0, 1);
  let expiry = {
    kind: "cert",
    file: "a.pem",
    startsAtMs: nowMs - 20 * 3_600_000,
    expiresAtMs: nowMs + 4 * 3_600_000,
  } as const;
  const tls = { expiries: () => [expiry], setCertificate() {}, setRoots() {}, fetchGateway: fetch };
  await withAlerts(
    ONE,
    async (agent, got) => {
      await agent.advance(100_000);
      assert.deepEqual(got.events(), []);
      expiry = { ...expiry, expiresAtMs: nowMs + 3_600_000 };
      await agent.advance(100_000);
      assert.equal(
        got.all[0]!.json.data.summary,
        "A TLS certificate on n1 has not been renewed. It is valid until 2030-01-01T01:00:00.000Z.",
      );
      expiry = { ...expiry, expiresAtMs: nowMs + 30 * DAY_MS };
      await agent.advance(130_000);
      assert.deepEqual(got.events(), ["opened certificate critical", "closed certificate recovered"]);
    },
    { platform: { tls } },
  );
});

test("a backup that cannot be written opens an alert, without the storage's error", () => {
  const storage = new MemoryObjects();
  return withAlerts(
    ONE,
    async (agent, got) => {
      await agent.advance(40_000);
      assert.deepEqual(got.events(), []);
      storage.before = () => Promise.reject(new Error("hidden-path"));
      await manage(agent, "PUT", "kv/a", "1");
      await agent.advance(40_000);
      assert.deepEqual(got.events(), ["opened backup critical"]);
      assert.doesNotMatch(got.all[0]!.text, /hidden-path/);
      storage.before = () => {};
      await agent.advance(150_000);
      assert.deepEqual(got.events().slice(1), ["closed backup recovered"]);
    },
    { config: { backup: BACKUP }, platform: { openArchive: async () => storage.place(() => 0) } },
  );
});
