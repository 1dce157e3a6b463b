// What a receiver hears from one server, from a check's failure to its end.
import assert from "node:assert/strict";
import { test } from "node:test";
import { aclOn, as, manage, newToken } from "../../agent/acl/fixture.ts";
import {
  alertsBlock,
  CHAT,
  HOOK,
  receiver,
  reload,
  remove,
  setInstance,
  setNode,
  statusAt,
  withAlerts,
} from "./support.ts";

const ONE = { receivers: [HOOK] };

test("a lasting failure sends one message, a rise another, and the recovery a third", () =>
  withAlerts({ ...ONE, page_url: "https://c.example.com/ui" }, async (agent, got) => {
    await setInstance(agent, "web-2", "passing", "b");
    await setInstance(agent, "web-1", "critical", "a", "private output");
    await agent.advance(29_000);
    assert.deepEqual(got.events(), []);
    await setInstance(agent, "web-1", "critical", "a", "other output");
    await agent.advance(2000);
    const { data } = got.all[0]!.json;
    assert.deepEqual(data, {
      id: data.id,
      datacenter: "dc1",
      kind: "service",
      name: "web",
      severity: "critical",
      since: "2030-01-01T00:00:00.000Z",
      summary: "web is critical on 1 of 2 instances.",
      url: "https://c.example.com/ui/dc1/services/web",
    });
    assert.deepEqual((await statusAt(agent)).Alerts[0]!.Deliveries, [
      { Receiver: "hook", State: "delivered", Attempts: 1, LastError: "" },
    ]);
    await setInstance(agent, "web-2", "critical", "b");
    await agent.advance(329_000);
    await setInstance(agent, "web-1", "passing", "a");
    await setInstance(agent, "web-2", "passing", "b");
    await agent.advance(59_000);
    assert.equal(got.all.length, 2);
    await agent.advance(2000);
    assert.deepEqual(got.events(), ["opened web critical", "raised web outage", "closed web recovered"]);
    assert.deepEqual(
      got.all.slice(1).map(({ json }) => [json.data.id, json.data.summary]),
      [
        [data.id, "web has no healthy instance. 2 instances are critical."],
        [data.id, "web has recovered after 6 min."],
      ],
    );
    assert.deepEqual((await statusAt(agent)).Alerts, []);
    const { Rows } = (await manage(agent, "GET", "history?kind=alert")).json();
    assert.deepEqual(
      Rows.map(({ Key, After }) => `${Key} ${After?.Severity}`),
      ["service/web undefined", "service/web outage", "service/web critical"],
    );
    for (const path of ["history", "watch?once&of=changes"]) {
      const { text } = await manage(agent, "GET", path);
      assert.match(text, /"Kind": ?"check"/, path);
      assert.doesNotMatch(text, /"Kind": ?"alert"/, "released clients do not know this kind");
    }
  }));

test("a short failure sends nothing, and a check that flaps after a long one is one alert", () =>
  withAlerts(ONE, async (agent, got) => {
    for (const failsMs of [20_000, 20_000, 40_000, 20_000, 40_000]) {
      await setInstance(agent, "web-1", "critical");
      await agent.advance(failsMs);
      await setInstance(agent, "web-1", "passing");
      await agent.advance(20_000);
      if (agent.platform.now() <= 80_000) assert.deepEqual(got.events(), []);
    }
    await agent.advance(41_000);
    assert.deepEqual(got.events(), ["opened web outage", "closed web recovered"]);
  }));

test("a dead node is one alert that names its services, for the receivers that want them", () => {
  const shop = receiver("shop", { services: ["shop-*"], severity: "outage" });
  const api = receiver("api", { services: ["API"] });
  return withAlerts(
    { receivers: [CHAT, shop, api, receiver("db", { services: ["db"], severity: "outage" })] },
    async (agent, got) => {
      for (const id of ["api-1", "shop-cart-1", "db-1"]) await setInstance(agent, id, "passing", "app-04");
      for (const id of ["api-2", "shop-cart-2"]) await setInstance(agent, id, "passing", "app-05");
      await setNode(agent, "app-04", "critical");
      await agent.advance(360_000);
      await setNode(agent, "app-04", "passing");
      await agent.advance(70_000);
      assert.deepEqual(got.texts(), [
        "dc1: app-04 fails the node check “ping”, so db has no healthy instance. This affects 3 instances of api, db and shop-cart.",
        "dc1: app-04 is healthy again after 6 min.",
      ]);
      assert.deepEqual(got.events("shop"), []);
      assert.deepEqual(got.events("api"), ["opened app-04 critical", "closed app-04 recovered"]);
      assert.deepEqual(got.events("db"), ["opened app-04 outage", "closed app-04 recovered"]);
    },
  );
});

test("an alert says if what failed was removed or went into maintenance, and stays if nothing is left", () =>
  withAlerts(ONE, async (agent, got) => {
    for (const id of ["all-1", "one-1", "kept-1", "hidden-1"]) await setInstance(agent, id, "critical", id);
    await setInstance(agent, "one-2", "passing");
    await setInstance(agent, "hidden-2", "passing");
    for (const node of ["dead", "repaired"]) await setNode(agent, node, "critical");
    await agent.advance(31_000);
    assert.equal(got.all.splice(0).length, 6);
    await remove(agent, "all-1", { ServiceID: "all-1" });
    await remove(agent, "one-1");
    await remove(agent, "dead");
    await setNode(agent, "kept-1", "critical", { CheckID: "_service_maintenance:kept-1", ServiceID: "kept-1" });
    await setNode(agent, "repaired", "critical", { CheckID: "_node_maintenance" });
    await setNode(agent, "hidden-1", "critical");
    await agent.advance(200_000);
    assert.deepEqual(got.events().sort(), [
      "closed dead gone",
      "closed kept maintenance",
      "closed one recovered",
      "closed repaired maintenance",
      "opened hidden-1 critical",
    ]);
  }));

test("an alert remembers which instance fails now, not which one failed first", () =>
  withAlerts(ONE, async (agent, got) => {
    await setInstance(agent, "web-2", "passing");
    await setInstance(agent, "web-1", "critical");
    await agent.advance(31_000);
    await setInstance(agent, "web-2", "critical");
    await setInstance(agent, "web-1", "passing");
    await agent.advance(60_000);
    await remove(agent, "app", { ServiceID: "web-2" });
    await agent.advance(61_000);
    assert.deepEqual(got.events(), ["opened web critical", "closed web recovered"]);
    assert.match(got.all[1]!.json.data.summary, /^web has recovered .* was removed, and 1 instance remains\.$/);
  }));

test("a warning that stays does not hide the next outage", () =>
  withAlerts({ receivers: [HOOK, receiver("all", { severity: "warning" })] }, async (agent, got) => {
    for (const status of ["critical", "warning", "critical"]) {
      await setInstance(agent, "web-1", status);
      await agent.advance(61_000);
    }
    assert.deepEqual(got.events(), ["opened web outage", "closed web improved", "opened web outage"]);
    assert.deepEqual(got.events("all"), ["opened web outage", "raised web outage"]);
  }));

test("instances whose service names differ in case are one service", () =>
  withAlerts(ONE, async (agent, got) => {
    await setInstance(agent, "web-1", "critical");
    await setInstance(agent, "WEB-2", "critical");
    await agent.advance(31_000);
    assert.deepEqual(got.events(), ["opened web outage"]);
  }));

test("a message names the change just before it, but not its value, and has an output only on request", () =>
  withAlerts({ receivers: [CHAT, receiver("hook", { include_output: true })] }, async (agent, got) => {
    await setInstance(agent, "web-1", "passing");
    await agent.advance(120_000);
    await manage(agent, "PUT", "kv/config/web/pool", "hunter2");
    await manage(agent, "PUT", "kv/config/webshop/pool", "1");
    await agent.advance(12_000);
    await setInstance(agent, "web-1", "critical", "app", "HTTP 500\n\u001b[31mboom at /up?k=hunter2");
    await agent.advance(1000);
    await manage(agent, "PUT", "kv/config/web/later", "1");
    await agent.advance(40_000);
    assert.deepEqual(got.texts(), [
      "dc1: web has no healthy instance. web-1 is critical on app. 12 s before this began, config/web/pool was created.",
    ]);
    assert.equal(got.of("hook")[0]!.json.data.output, "HTTP 500 [31mboom at /up?k=***");
    assert.ok(got.all.every(({ text }) => !text.includes("hunter2")));
  }));

test("a message names a key that was given a TTL just before it, but no expiring key", () =>
  withAlerts({ receivers: [CHAT] }, async (agent, got) => {
    await setInstance(agent, "web-1", "passing");
    await manage(agent, "PUT", "kv/config/web/pool", "1");
    await agent.advance(120_000);
    for (const key of ["config/web/pool", "logins/web/7"]) await manage(agent, "PUT", `kv/${key}?ttl=5s`, "1");
    await agent.advance(12_000);
    await setInstance(agent, "web-1", "critical");
    await agent.advance(41_000);
    assert.match(got.texts().join(), /12 s before this began, config\/web\/pool was given a TTL\.$/);
  }));

test("a rack that fails over twenty seconds is one chat message", () =>
  withAlerts({ receivers: [CHAT] }, async (agent, got) => {
    for (let node = 0; node < 100; node++) {
      await setNode(agent, `rack-${node}`, "critical");
      if (node % 20 === 19) await agent.advance(4000);
    }
    await agent.advance(120_000);
    const [text, ...others] = got.texts();
    assert.deepEqual([text!.split("\n").length, others], [21, []]);
    assert.match(text!, /\n80 more alerts opened or got worse\.$/);
  }));

test("a chat message has at most 2,000 characters, and counts the causes that do not fit", () =>
  withAlerts({ receivers: [CHAT] }, async (agent, got) => {
    for (let node = 0; node < 18; node++) await setNode(agent, `${"long-".repeat(20)}${node}`, "critical");
    await agent.advance(120_000);
    const [text, ...others] = got.texts();
    assert.ok(text!.length > 1500 && text!.length <= 2000, `${text!.length} characters`);
    const counted = Number(/\n(\d+) more alerts opened or got worse\.$/.exec(text!)?.[1]);
    assert.deepEqual([text!.split("\n").length - 1 + counted, others], [18, []]);
  }));

test("Alertmanager gets the open alerts again every minute, and the heartbeat is called as often", () => {
  const block = {
    receivers: [receiver("am", { format: "alertmanager" })],
    heartbeat_url: "https://beat.example.com/x",
  };
  return withAlerts(block, async (agent, got) => {
    await setInstance(agent, "web-1", "critical");
    await agent.advance(40_000);
    const first = got.of("am").length;
    await agent.advance(180_000);
    assert.equal(got.of("am").length, first + 3);
    assert.equal(new Set(got.of("am").map(({ text }) => text)).size, 1);
    await setInstance(agent, "web-1", "passing");
    await agent.advance(61_000);
    const last = got.of("am").at(-1)!;
    assert.ok(last.json[0].endsAt);
    await agent.advance(120_000);
    assert.equal(got.of("am").at(-1), last);
    assert.equal(got.of("beat").length, 7);
  });
});

test("without receivers nothing is written, even with a heartbeat", () =>
  withAlerts({ heartbeat_url: "https://beat.example.com/x" }, async (agent, got) => {
    await setInstance(agent, "web-1", "critical");
    await agent.advance(61_000);
    const { state } = agent.agent.server;
    assert.deepEqual([state.alerts(), got.of("beat").length], [[], 2]);
    assert.equal((await statusAt(agent)).State, "off");
    assert.equal((await agent.fetch("PUT", "/v1/alerts/test/hook")).status, 404);
  }));

test("a reload turns alerts on, renames a receiver, and turns them off", () =>
  withAlerts({}, async (agent, got) => {
    await setInstance(agent, "web-1", "critical");
    await reload(agent, ONE);
    await agent.advance(20_000);
    await reload(agent, { ...ONE, clear_after: "10s" });
    await agent.advance(11_000);
    assert.deepEqual(got.events(), ["opened web outage"]);
    assert.throws(
      () => agent.running.reload({ ...agent.agent.config, alerts: unreadable }),
      /receivers\[0\]\.url_file/,
    );
    await reload(agent, { receivers: [receiver("new")] });
    await agent.advance(31_000);
    await setInstance(agent, "web-1", "passing");
    await agent.advance(61_000);
    assert.deepEqual([got.all.length, got.events("new")], [3, ["opened web outage", "closed web recovered"]]);
    // Another leader might still have the old receiver.
    assert.equal(agent.agent.server.state.alertMessages("hook").length, 1);
    await reload(agent, {});
    await setInstance(agent, "web-1", "critical");
    await agent.advance(61_000);
    assert.deepEqual([got.all.length, (await statusAt(agent)).State], [3, "off"]);
    assert.ok(!agent.platform.logs.some(({ message }) => message.includes("only after a restart")));
  }));
const unreadable = alertsBlock([{ name: "hook", url_file: "/missing" }]);

test("a restore keeps what the receivers were told, and then alerts follow the restored catalog", () =>
  withAlerts(ONE, async (agent, got) => {
    await setInstance(agent, "new-1", "passing");
    got.answer("hook", 503);
    await setInstance(agent, "old-1", "critical");
    await agent.advance(31_000);
    const { bytes } = await manage(agent, "GET", "snapshot");
    got.replies.clear();
    await setInstance(agent, "old-1", "passing");
    await setInstance(agent, "new-1", "critical");
    await agent.advance(61_000);
    got.all.length = 0;
    await manage(agent, "PUT", "snapshot", bytes);
    await agent.advance(29_000);
    assert.deepEqual(got.events(), []);
    await agent.advance(32_000);
    assert.deepEqual(got.events(), ["opened old outage", "closed new recovered"]);
  }));

test("a token sees the alerts of what it may read, and no names of anything else", () =>
  withAlerts(
    ONE,
    async (agent, got) => {
      await setInstance(agent, "db-1", "passing", "dead");
      await setNode(agent, "dead", "critical");
      await setInstance(agent, "web-1", "critical", "private-node");
      await agent.advance(31_000);
      const seenBy = async (rules: string) => {
        const headers = as((await newToken(agent, rules)).secret);
        const get = async (path: string) => (await agent.fetch("GET", `/v1/${path}`, undefined, headers)).json();
        const { Alerts, Receivers } = await get("alerts");
        const history = await get("history?kind=alert");
        assert.equal(history.Rows.length, Alerts.length);
        assert.doesNotMatch(JSON.stringify(history), /private-node|db has/);
        const { status } = await agent.fetch("PUT", "/v1/alerts/test/hook", undefined, headers);
        return [Alerts.map(({ Summary }) => Summary), Receivers?.length, status];
      };
      assert.deepEqual(await seenBy('service "web" { policy = "read" }'), [
        ["web has no healthy instance."],
        undefined,
        403,
      ]);
      assert.deepEqual(await seenBy('node "dead" { policy = "read" }'), [
        ["dead fails the node check “ping”."],
        undefined,
        403,
      ]);
      assert.deepEqual(await seenBy('operator = "read"'), [[], 1, 403]);
      assert.deepEqual(await seenBy('operator = "write"'), [[], 1, 200]);
      assert.equal(got.events().at(-1), "test test critical");
      assert.match(JSON.stringify(await statusAt(agent)), /so db has no healthy/);
    },
    { config: { acl: aclOn() } },
  ));
