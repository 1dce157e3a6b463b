// A failing instance without a valid token only leaves the catalog, so no alert about its service would tell of it.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { aclOn, type Api, as, manage, newToken, ROOT } from "../../agent/acl/fixture.ts";
import { Cluster } from "../../server/cluster.ts";
import { alertsBlock, HOOK, Receivers } from "./support.ts";

const WEB = { Name: "web", Check: { CheckID: "alive", TTL: "5m", Status: "passing" } };

for (const role of ["leader", "follower", "client agent"])
  test(`a failure that a ${role} cannot put in the catalog is told`, async (t) => {
    const got = new Receivers();
    const cluster = await Cluster.start(3, {
      configOf: () => ({ acl: aclOn({}, { agent: ROOT }), alerts: alertsBlock([HOOK]) }),
      platformOf: () => ({ fetch: got.fetch }),
    });
    t.after(() => cluster.stop());
    const leader = await cluster.untilLeader();
    const server = cluster.nodes.find((each) => (each === leader) === (role === "leader"))!;
    const node = role === "client agent" ? await cluster.join("client") : server;
    await cluster.advance(15_000);
    const api: Api = { fetch: (...request) => cluster.run(node.fetch(...request)) };
    const token = await newToken(api, 'service "web" { policy = "write" }');
    assert.equal((await api.fetch("PUT", "/v1/agent/service/register", WEB, as(token.secret))).status, 200);
    await cluster.advance(5000);
    await token.delete();
    await cluster.advance(120_000);
    assert.deepEqual(got.events(), [], "the catalog is still right");

    await cluster.advance(480_000);
    assert.deepEqual((await manage(api, "GET", "health/checks/web")).json(), []);
    assert.deepEqual(got.events(), ["opened registrations critical"]);
    assert.ok(got.all[0].text.includes(`A check fails on ${node.name},`));

    await manage(api, "PUT", "agent/service/register", WEB);
    await manage(api, "PUT", "agent/check/pass/alive");
    await cluster.advance(200_000);
    assert.deepEqual(got.events().slice(1), ["closed registrations recovered"]);
  });
