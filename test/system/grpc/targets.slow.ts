// The ways in which people write a gRPC target, with real clients and a token that may read only some services.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { startAgentProcess, toolCommand } from "../../support/process.ts";
import { LIBRARIES } from "./libraries.ts";
import { apiOf, reach, startBackend } from "./scene.ts";

const ROOT = "a4c1f0de-0000-4000-8000-000000000002";
const RULES = `service "greeter" { policy = "read" }
node_prefix "" { policy = "read" }`;

test("each spelling of a target reaches the service, and the status names one that matches none", async (t) => {
  const [grpc] = await freePorts(1);
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT, agent: ROOT } };
  const agent = await startAgentProcess(toolCommand("node"), {
    config: { acl, alt_domain: "shop.test" },
    args: [`-grpc-port=${grpc}`],
    token: ROOT,
  });
  t.after(() => agent.stop());
  const api = apiOf(agent.base, ROOT);
  await eventually("ACLs work", () => api.send("PUT", "acl/policy", { Name: "call", Rules: RULES }).catch(() => null));
  const { SecretID } = await api.send("PUT", "acl/token", { Policies: [{ Name: "call" }] });
  await api.register("greeter", "old", await startBackend(t, "old"), { Meta: { version: "1" } });
  await api.register("greeter", "new", await startBackend(t, "new"), { Meta: { version: "2" } });
  await api.register("greeter:2", "odd", await startBackend(t, "odd"));
  // Only a client that obeys the entries avoids "old".
  await api.entry("proxy-defaults", "global", { Config: { Protocol: "grpc" } });
  await api.entry("service-resolver", "greeter", { Subsets: { v2: { Filter: "Service.Meta.version == 2" } } });
  await api.entry("service-splitter", "greeter", {
    Splits: [{ Weight: 100, Service: "greeter", ServiceSubset: "v2" }],
  });
  const address = `-grpc-addr=127.0.0.1:${grpc}`;
  const narrow = await apiOf(agent.base, SecretID).callers(t, LIBRARIES, "-narrow", address);
  const wide = await api.callers(t, LIBRARIES, "-wide", address);

  const targets = `greeter xds:greeter greeter:50051 GREETER greeter.service.consul greeter.service.consul.:50051
    Greeter.Virtual.Consul:80 greeter.connect.consul
    greeter.service.dc1.consul greeter.virtual.default.ns.dc1.dc.consul
    greeter.service.shop.test xds://consul/greeter xds://proconsul/greeter.service.consul:50051
    xds://127.0.0.1:${grpc}/greeter xds://localhost:${grpc}/greeter:50051`.split(/\s+/);
  for (const target of targets) await t.test(target, () => reach([...narrow, ...wide], "new", target));
  await api.assertNothingRejected();
  for (const { Chains, Problems } of await api.clients())
    assert.deepEqual([Chains.filter(({ Service }) => Service.toLowerCase() !== "greeter"), Problems], [[], []]);

  await reach(wide, "odd", "greeter:2");
  await api.send("PUT", "agent/service/deregister/odd");
  await reach(wide, "!14", "greeter:2");

  await reach(wide, "!14", "greter:50051");
  assert.match(await api.run("xds", "status"), /warning: No service named "greter" is registered in dc1/);
  await api.register("greter", "late", await startBackend(t, "late"));
  await reach(wide, "late", "greter:50051");
  assert.doesNotMatch(await api.run("xds", "status"), /"greter"/);
  await reach(narrow, "!14", "greter:50051");
});

test("a target in DNS form can name another datacenter", async (t) => {
  const [grpc] = await freePorts(1);
  const near = await startAgentProcess(toolCommand("node"), { args: [`-grpc-port=${grpc}`] });
  t.after(() => near.stop());
  const args = [`-retry-join-wan=127.0.0.1:${near.ports["serf-wan"]}`];
  const far = await startAgentProcess(toolCommand("node"), { args, dc: "dc2" });
  t.after(() => far.stop());
  const api = apiOf(near.base);
  await api.register("greeter", "near", await startBackend(t, "near"));
  await apiOf(far.base).register("greeter", "far", await startBackend(t, "far"));
  await eventually("dc2 answers", () => api.send("GET", "catalog/services?dc=dc2").catch(() => null));
  const callers = await api.callers(t, LIBRARIES, "", `-grpc-addr=127.0.0.1:${grpc}`);
  await reach(callers, "far", "greeter.service.dc2.consul:50051");
  await reach(callers, "near", "greeter.service.consul:50051");
});
