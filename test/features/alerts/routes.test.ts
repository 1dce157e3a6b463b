// What a receiver hears of routes that lead nowhere.
import assert from "node:assert/strict";
import { test } from "node:test";
import { aclOn, as, manage, newToken } from "../../agent/acl/fixture.ts";
import { canary, forget, instance, resolve, speakHttp, split, write } from "../mesh/routed.ts";
import { HOOK, receiver, setNode, statusAt, withAlerts } from "./support.ts";

const ONE = { receivers: [HOOK] };
const LONG_MS = 120_000;
const summaries = (got: { all: { json: { data: { summary: string } } }[] }) =>
  got.all.map(({ json }) => json.data.summary);

for (const how of ["the split is mended", "an instance returns"])
  test(`the alert of a dead canary outlives its instance, until ${how}`, () =>
    withAlerts(ONE, async (agent, got) => {
      await canary(agent);
      await instance(agent, "api-2", "critical");
      await agent.advance(LONG_MS);
      assert.deepEqual(summaries(got), [
        "api is critical on 1 of 2 instances. api has no healthy instance in the subset v2. 10% of the requests to api fail. Bring back an instance of api in the subset v2, or change service-splitter/api.",
      ]);
      await forget(agent, "api-2");
      await agent.advance(LONG_MS);
      assert.deepEqual(got.events(), ["opened api critical"]);
      const { Alerts } = await statusAt(agent);
      assert.match(Alerts[0]!.Summary, /^api has no instance in the subset v2\. 10% of the requests to api fail\. Reg/);
      await (how === "an instance returns" ? instance(agent, "api-2") : split(agent, 0));
      await agent.advance(LONG_MS);
      assert.deepEqual(got.events(), ["opened api critical", "closed api recovered"]);
    }));

test("an alert opens when a healthy canary leaves its subset, and when a route is written that leads nowhere", () =>
  withAlerts(ONE, async (agent, got) => {
    await canary(agent);
    await agent.advance(LONG_MS);
    await instance(agent, "api-2", "passing", { Meta: { version: "v3" } });
    await agent.advance(LONG_MS);
    await write(agent, "resolver", "old", { Redirect: { Service: "nwe" } });
    await agent.advance(LONG_MS);
    await manage(agent, "DELETE", "config/service-resolver/old");
    await agent.advance(LONG_MS);
    assert.deepEqual(got.events(), ["opened api critical", "opened nwe outage", "closed nwe gone"]);
  }));

test("a canary on a dead node is that node's alert, and the service's once the node is removed", () =>
  withAlerts(ONE, async (agent, got) => {
    await canary(agent, "b");
    await setNode(agent, "b", "critical");
    await agent.advance(LONG_MS);
    assert.match(summaries(got).join("|"), /^b fails the node check .* 10% of the requests to api fail\.[^|]*$/);
    await manage(agent, "PUT", "catalog/deregister", { Node: "b" });
    await agent.advance(LONG_MS);
    assert.deepEqual(got.events(), ["opened b critical", "opened api critical", "closed b gone"]);
    await instance(agent, "api-2", "passing", {}, "c");
    await setNode(agent, "c", "critical");
    await agent.advance(LONG_MS);
    assert.deepEqual(got.events().slice(3), ["opened c critical"]);
  }));

for (const [title, change, ...ends] of [
  ["improves when a failover takes over", { Failover: { v2: { ServiceSubset: "v1" } } }, "closed api improved"],
  ["stays with a failover to an unknown datacenter", { Failover: { v2: { Datacenters: ["dc2"] } } }],
  ["stays with a redirect to an unknown datacenter", { Redirect: { Datacenter: "dc2" } }, "raised api outage"],
  ["stays with a failover that is not checked", { Failover: { v2: { Targets: [{ Peer: "p" }] } } }],
] as const)
  test(`the alert of a dead route ${title}`, () =>
    withAlerts(ONE, async (agent, got) => {
      await canary(agent);
      await forget(agent, "api-2");
      await agent.advance(LONG_MS);
      await resolve(agent, change);
      await agent.advance(LONG_MS);
      assert.deepEqual(got.events(), ["opened api critical", ...ends]);
    }));

test("a failover that is not checked keeps an outage only as long as all requests may fail", () =>
  withAlerts({ receivers: [receiver("hook", { severity: "outage" })] }, async (agent, got) => {
    await canary(agent);
    for (const id of ["api-1", "api-2"]) await forget(agent, id);
    await agent.advance(LONG_MS);
    await resolve(agent, { Failover: { "*": { Targets: [{ Peer: "p" }] } } });
    await agent.advance(LONG_MS);
    assert.deepEqual(got.events(), ["opened api outage"]);
    await instance(agent, "api-1");
    await agent.advance(LONG_MS);
    assert.deepEqual(got.events(), ["opened api outage", "closed api improved"]);
  }));

test("a receiver hears of a target that its own service is routed to, and a token only if it may read that", () => {
  const receivers = [
    receiver("web", { services: ["web"] }),
    receiver("pager", { services: ["web"], severity: "outage" }),
    receiver("other", { services: ["other"] }),
    receiver("db", { services: ["db"] }),
  ];
  return withAlerts(
    { receivers },
    async (agent, got) => {
      await speakHttp(agent);
      await instance(agent, "web-1");
      await write(agent, "splitter", "web", { Splits: [{ Weight: 50 }, { Weight: 50, Service: "db" }] });
      await agent.advance(LONG_MS);
      assert.deepEqual(
        receivers.map(({ name }) => got.events(name)),
        [["opened db critical"], [], [], ["opened db critical"]],
      );
      const shownTo = async (name: string) => {
        const { secret } = await newToken(agent, `service "${name}" { policy = "read" }`);
        return (await agent.fetch("GET", "/v1/alerts", undefined, as(secret)))
          .json()
          .Alerts.map(({ Summary }) => Summary);
      };
      assert.deepEqual([await shownTo("web"), await shownTo("db")], [[], ["db has no instance."]]);
    },
    { config: { acl: aclOn() } },
  );
});
