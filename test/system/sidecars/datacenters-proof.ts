// Sidecars in two datacenters, each with its own root: a remote upstream, and failover by resolver and by prepared query.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { call, firstBytes, httpApp, intentions, Site, speaks, tcpApp } from "./mesh.ts";

test("sidecars call another datacenter, and fail over to it", async (t) => {
  const config = { primary_datacenter: "dc1", default_intention_policy: "deny" };
  const home = await Site.start({
    dc: "dc1",
    config,
    role: "client",
    args: ["-server", "-bootstrap", "-hcl=connect { enabled = true }"],
  });
  t.after(() => home.stop());
  const [toApi, toDb, toQuery] = (await freePorts(3)) as [number, number, number];
  await home.write(speaks("api", "http"), intentions("api", { web: "allow" }), intentions("db", { web: "allow" }));
  await home.write({ Kind: "service-resolver", Name: "api", Failover: { "*": { Datacenters: ["dc2"] } } });
  await home.ask("POST", "query", { Name: "near", Service: { Service: "api", Failover: { Datacenters: ["dc2"] } } });
  const Upstreams = [
    { DestinationName: "api", LocalBindPort: toApi },
    { DestinationName: "db", Datacenter: "dc2", LocalBindPort: toDb },
    {
      DestinationName: "near",
      DestinationType: "prepared_query",
      LocalBindPort: toQuery,
      Config: { protocol: "http" },
    },
  ];
  await home.sidecar({ Name: "api", Port: await home.serve(httpApp("dc1")) });
  const web = await home.sidecar({ Name: "web" }, { Upstreams });
  const answers = (port: number, name: string) =>
    eventually(`${name} answers`, async () => (await call(port)).name === name);

  await t.test("a datacenter that is unknown holds up no other upstream", async () => {
    assert.deepEqual([(await call(toApi)).name, await firstBytes(toDb)], ["dc1", ""]);
    assert.deepEqual(
      [...(await web.stats("init_fetch_timeout"))].filter(([, count]) => count > 0),
      [],
    );
    await home.reports("web", "denied", /roots of "dc2"/);
  });

  const away = await Site.start({
    dc: "dc2",
    node: "n2",
    config,
    args: [`-retry-join-wan=127.0.0.1:${home.agent.ports["serf-wan"]}`],
  });
  t.after(() => away.stop());
  const back = (await freePorts(1))[0]!;
  await away.sidecar({ Name: "api", Port: await away.serve(httpApp("dc2")) });
  await away.sidecar(
    { Name: "db", Port: await away.serve(tcpApp("db")) },
    { Upstreams: [{ DestinationName: "api", Datacenter: "dc1", LocalBindPort: back }] },
  );
  const reachesDb = (reply: string) => eventually(`db says "${reply}"`, async () => (await firstBytes(toDb)) === reply);

  await t.test("its services are reached once it has joined, as the intentions say", async () => {
    const domains = await Promise.all(
      [home, away].map(async (site) => (await site.ask("GET", "connect/ca/roots")).TrustDomain),
    );
    assert.notEqual(domains[0], domains[1]);
    await reachesDb("db");
    await home.write(intentions("db", { web: "deny" }));
    await reachesDb("");
    await home.write(intentions("db", { web: "allow" }));
    await reachesDb("db");
  });

  await t.test("a sidecar that started earlier trusts its services", async () => {
    await eventually("the intention denies", async () => (await call(back)).status === 403);
    await home.write(intentions("api", { web: "allow", db: "allow" }));
    await answers(back, "dc1");
  });

  await t.test("a resolver and a prepared query fail over and return", async () => {
    for (const [isDown, name] of [
      [true, "dc2"],
      [false, "dc1"],
    ] as const) {
      await home.ask("PUT", `agent/service/maintenance/api-sidecar-proxy?enable=${isDown}`);
      await Promise.all([answers(toApi, name), answers(toQuery, name)]);
    }
  });

  await t.test("its root rotates", async () => {
    const serials = async () => (await away.envoys[1]!.admin("/certs")).match(/"serial_number": "\w+"/g)!.join();
    const before = await serials();
    await away.ask("PUT", "connect/ca/configuration", { Provider: "consul", Config: { PrivateKeyBits: 384 } });
    await eventually("db has new certificates", async () => {
      assert.equal(await firstBytes(toDb), "db");
      return (await serials()) !== before;
    });
    assert.equal(await firstBytes(toDb), "db");
  });

  await t.test("traffic to it goes on while its servers are away, even if this agent restarts", async () => {
    await away.agent.kill();
    await home.agent.kill();
    await home.startAgain();
    await home.ask("PUT", "agent/check/pass/service:api-sidecar-proxy");
    await home.reports("web", "denied", /roots of "dc2"/);
    await home.write(intentions("api", { web: "deny", db: "allow" }));
    await eventually("intentions still change", async () => (await call(toApi)).status === 403);
    assert.equal(await firstBytes(toDb), "db");
  });
  await Promise.all([home.assertNothingRejected(), away.assertNothingRejected()]);
});
