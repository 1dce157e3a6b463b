// gRPC clients without a proxy follow a service through its changes, at an agent with ACLs on each runtime.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { eventually, temporaryDir } from "../../support/eventually.ts";
import { type RuntimeName, RUNTIMES, startAgentProcess, toolCommand } from "../../support/process.ts";
import { testAuthority } from "../../support/test-authority.ts";
import { freePorts } from "../../support/ports.ts";
import { type Caller, LIBRARIES } from "./libraries.ts";
import { apiOf, distinct, reach, startBackend } from "./scene.ts";

const ROOT = "a4c1f0de-0000-4000-8000-000000000001";
const RULES = `service_prefix "" { policy = "read" }
service "secret" { policy = "deny" }
node_prefix "" { policy = "read" }`;
const Subsets = { v1: { Filter: "Service.Meta.version == 1" }, v2: { Filter: "Service.Meta.version == 2" } };

async function startScene(t: TestContext, runtime: RuntimeName) {
  const dir = temporaryDir();
  t.after(dir.remove);
  const authority = await testAuthority(dir.path);
  const [grpc, tls] = await freePorts(2);
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT, agent: ROOT } };
  const config = { acl, primary_datacenter: "dc1" };
  const near = await startAgentProcess(toolCommand(runtime), {
    config: { ...config, tls: { grpc: (await authority.issue("localhost")).files } },
    args: [`-grpc-port=${grpc}`, `-grpc-tls-port=${tls}`],
    token: ROOT,
  });
  t.after(() => near.stop());
  const api = apiOf(near.base, ROOT);
  await eventually("ACLs work", () => api.send("PUT", "acl/policy", { Name: "call", Rules: RULES }).catch(() => null));
  const { SecretID } = await api.send("PUT", "acl/token", { Policies: [{ Name: "call" }] });
  const own = apiOf(near.base, SecretID);
  const secure = [`-grpc-addr=https://127.0.0.1:${tls}`, `-ca-file=${authority.file}`];
  const callers = await Promise.all([
    own.callers(t, LIBRARIES, "", `-grpc-addr=127.0.0.1:${grpc}`),
    // The library for Node has no TLS to an xDS server.
    own.callers(
      t,
      LIBRARIES.filter((library) => library !== "node"),
      "-tls",
      ...secure,
    ),
  ]);
  const startFar = async () => {
    const far = await startAgentProcess(toolCommand(runtime), {
      config: { ...config, acl: { ...acl, tokens: { agent: ROOT, replication: ROOT } } },
      args: [`-retry-join-wan=127.0.0.1:${near.ports["serf-wan"]}`],
      dc: "dc2",
      token: ROOT,
    });
    t.after(() => far.stop());
    return far;
  };
  return { api, callers: callers.flat(), startFar };
}

/** Checks a share of 1,000 calls. The margin is over six standard deviations for every share that is used here. */
async function assertShare(callers: readonly Caller[], service: string, name: string, share: number): Promise<void> {
  const margin = 6.5 * Math.sqrt(1000 * share * (1 - share));
  for (const caller of callers) {
    const outcomes: string[] = [];
    while (outcomes.length < 1000) outcomes.push(...(await caller.call(service, 100)));
    const count = outcomes.filter((each) => each === name).length;
    assert.doesNotMatch(distinct(outcomes), /!/);
    assert.ok(Math.abs(count - 1000 * share) < margin, `${caller.name} called ${name} ${count} times of 1000`);
  }
}

for (const runtime of RUNTIMES)
  test(`gRPC for ${LIBRARIES.join(", ")} follows an agent on ${runtime}`, { timeout: 600_000 }, async (t) => {
    const { api, callers, startFar } = await startScene(t, runtime);
    const [a, b, c, d] = await Promise.all(["a", "b", "c", "d"].map((name) => startBackend(t, name)));
    // Each step builds on the one before, so the first failure ends the walk.
    const step = async (name: string, run: () => Promise<void>): Promise<void> => {
      const done = run();
      await t.test(name, () => done);
      await done;
    };
    const resolver = (fields: object) => api.entry("service-resolver", "greeter", { Subsets, ...fields });

    await step("calls to an unknown or forbidden service fail at once, until it is registered", async () => {
      await api.register("secret", "secret", a!);
      for (const service of ["greeter", "secret"]) await reach(callers, "!14", service);
      // So the clients were told, and did not give up by themselves.
      await api.assertNothingRejected();
      await api.register("greeter", "a", a!, { Meta: { version: "1" } });
      await api.register("greeter", "b", b!, { Meta: { version: "1" } });
      await api.register("greeter", "c", c!, { Meta: { version: "2" } });
      await reach(callers, "a,b,c", "greeter");
    });

    await step("maintenance", async () => {
      await api.maintain("b");
      await reach(callers, "a,c", "greeter");
    });

    await step("a subset", async () => {
      await resolver({ DefaultSubset: "v1" });
      await reach(callers, "a", "greeter");
    });

    await step("a 90/10 split", async () => {
      await api.entry("proxy-defaults", "global", { Config: { protocol: "grpc" } });
      const Splits = [
        { Weight: 90, ServiceSubset: "v1" },
        { Weight: 10, ServiceSubset: "v2" },
      ];
      await api.entry("service-splitter", "greeter", { Splits });
      await reach(callers, "a,c", "greeter");
      await assertShare(callers, "greeter", "c", 0.1);
      await api.send("DELETE", "config/service-splitter/greeter");
    });

    await step("routes by header and method, with a timeout and a retry", async () => {
      const toV2 = (HTTP: object) => ({ Match: { HTTP }, Destination: { ServiceSubset: "v2" } });
      const Routes = [
        toV2({ Methods: ["GET"] }),
        toV2({ QueryParam: [{ Name: "canary", Present: true }] }),
        toV2({ Header: [{ Name: "tier", Exact: "old", Invert: true }] }),
        toV2({ Header: [{ Name: "X-Canary", Regex: "yes|true" }], Methods: ["POST"] }),
        toV2({ PathPrefix: "/T.NEW/", CaseInsensitive: true }),
        { Match: { HTTP: { PathExact: "/t.T/Hang" } }, Destination: { RequestTimeout: "50ms" } },
        { Match: { HTTP: { PathRegex: ".*/Retry" } }, Destination: { RetryOn: ["unavailable"] } },
      ];
      await api.entry("service-router", "greeter", { Routes });
      await reach(callers, "c", "greeter", { "x-canary": "yes" });
      await reach(callers, "c", "greeter", { tier: "new" });
      await reach(callers, "c", "greeter", {}, "/t.New/M");
      for (const metadata of [{}, { "x-canary": "yes!" }, { tier: "old" }])
        await reach(callers, "a", "greeter", metadata);
      for (const caller of callers) {
        const once = async (method: string, id: string) =>
          distinct(await caller.call("greeter", 1, { "fail-once": `${caller.name} ${id}` }, method));
        assert.deepEqual([await once("/t.T/M", "1"), await once("/t.T/Retry", "2")], ["!14", "a"], caller.name);
        const start = performance.now();
        assert.equal(await once("/t.T/Hang", "3"), "!4");
        assert.ok(performance.now() - start < 29_000, `${caller.name} waited for its own deadline of 30 s`);
      }
      assert.match(await api.run("xds", "status").catch(({ stdout }) => stdout), /Routes\[0]\.Match\.HTTP\.Methods/);
      await api.send("DELETE", "config/service-router/greeter");
    });

    await step("weights of instances, and a hash of a header", async () => {
      await api.register("weighed", "light", a!);
      await api.register("weighed", "heavy", b!, { Weights: { Passing: 4, Warning: 1 } });
      await reach(callers, "a,b", "weighed");
      await assertShare(callers, "weighed", "a", 0.2);
      const LoadBalancer = { Policy: "ring_hash", HashPolicies: [{ Field: "header", FieldValue: "User" }] };
      await api.entry("service-resolver", "hashed", { Redirect: { Service: "weighed" } });
      await api.entry("service-resolver", "weighed", { LoadBalancer });
      for (const caller of callers) {
        const chosen = new Set<string>();
        for (let user = 0; chosen.size < 2 && user < 200; user++)
          chosen.add(distinct(await caller.call("hashed", 20, { user: `${user}` })));
        assert.deepEqual([...chosen].sort(), ["a", "b"], caller.name);
      }
    });

    await step("failover to a subset, and then to a datacenter that was unknown at first", async () => {
      const Targets = [{ Datacenter: "nowhere" }, { ServiceSubset: "v2" }, { Datacenter: "dc2" }];
      await resolver({ DefaultSubset: "v1", Failover: { v1: { Targets } } });
      await api.maintain("a");
      await reach(callers, "c", "greeter");
      await api.maintain("c");
      await reach(callers, "!14", "greeter");
      const far = await startFar();
      const register = () => apiOf(far.base, ROOT).register("greeter", "d", d!, { Meta: { version: "1" } });
      await eventually("dc2 takes the token", () =>
        register().then(
          () => true,
          () => false,
        ),
      );
      await reach(callers, "d", "greeter");
      await far.kill();
      await api.maintain("b", false);
      await reach(callers, "b", "greeter");
    });

    // Most libraries open a stream for each target.
    assert.deepEqual(new Set((await api.clients()).map(({ Name }) => Name)), new Set(callers.map(({ name }) => name)));
    await api.assertNothingRejected();
  });
