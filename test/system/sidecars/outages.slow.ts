// Real sidecars while their agent cannot read: one starts again without servers, and one waits for a route's endpoints.
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { GrpcCalls } from "../../../runtimes/node/grpc/calls.ts";
import { envoyBootstrap } from "../../../src/features/mesh/xds/resources/envoy-bootstrap.ts";
import { openStream } from "../../../src/features/mesh/xds/server.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { manage, ROOT, withServer } from "../../agent/acl/fixture.ts";
import { envoyUnavailable, startEnvoy } from "../../support/envoy.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { startAgentProcess, toolCommand } from "../../support/process.ts";
import { call, freePort, httpApp, intentions, Site, speaks } from "./mesh.ts";

const skip = envoyUnavailable();

test("an Envoy that restarts while the servers are away gets its last configuration", { skip }, async (t) => {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT, agent: ROOT } };
  const options = { config: { acl, connect: { enabled: true } }, token: ROOT };
  const server = await startAgentProcess(toolCommand("node"), options);
  t.after(() => server.stop());
  const args = [`-retry-join=127.0.0.1:${server.ports["serf-lan"]}`];
  const site = await Site.start({ ...options, role: "client", node: "worker", args });
  t.after(() => site.stop());
  const rules = (PathPrefix: string) => intentions("api", { api: [{ Action: "allow", HTTP: { PathPrefix } }] });
  await site.write(speaks("api", "http"), rules("/old"));
  const { SecretID } = await site.ask("PUT", "acl/token", { ServiceIdentities: [{ ServiceName: "api" }] });
  const toApi = await freePort();
  const Upstreams = [{ DestinationName: "api", LocalBindPort: toApi }];
  const first = await site.sidecar({ Name: "api", Port: await site.serve(httpApp("api")) }, { Upstreams }, SecretID);
  await site.write(rules("/new"));
  await eventually("the new path is open", async () => (await call(toApi, "/new")).status === 200);

  await server.kill();
  await first.stop();
  await eventually("its stream has ended", async () => (await site.ask("GET", "agent/xds/clients")).length === 0);
  await site.envoyFor("api", first.port, SecretID);
  assert.deepEqual([(await call(toApi, "/new")).status, (await call(toApi, "/old")).status], [200, 403]);
});

test("a split waits for its endpoints while reads fail and lag, also for an Envoy that restarts", { skip }, (t) =>
  withServer(
    async (server) => {
      const calls = new GrpcCalls({
        load: async () => (stream) => openStream(server.agent, stream),
        callsPerClientMax: () => 0,
        pingIntervalMs: 0,
        pingTimeoutMs: 0,
        failed: (error) => assert.fail(error as Error),
      });
      const grpc = createServer((socket) => calls.serve(socket));
      const app = httpApp("api");
      for (const each of [grpc, app]) await once(each.listen(0, "127.0.0.1"), "listening");
      t.after(() => [grpc.close(), app.close(), calls.stop()]);
      const portOf = (each: typeof grpc): number => (each.address() as AddressInfo).port;
      const [toApi, Port] = (await freePorts(2)) as [number, number];
      const write = (entry: object) => manage(server, "PUT", "config", entry);
      // Envoy would soon give up waiting for endpoints, and then accept the cluster without any.
      await write({ Kind: "proxy-defaults", Name: "global", Config: { protocol: "http", xds_fetch_timeout_ms: 1000 } });
      await write(intentions("api", { api: "allow" }));
      await write({ Kind: "service-resolver", Name: "api", Subsets: { new: { Filter: "Service.Port != 1" } } });
      const Upstreams = [{ DestinationName: "api", LocalBindPort: toApi }];
      const Proxy = { DestinationServiceName: "api", LocalServicePort: portOf(app), Upstreams };
      const registration = { Name: "proxy", Kind: "connect-proxy", Address: "127.0.0.1", Port, Proxy };
      await manage(server, "PUT", "agent/service/register", registration);
      await server.advance(5000);
      const { bootstrap } = envoyBootstrap({
        proxyId: "proxy",
        service: "api",
        datacenter: "dc1",
        token: ROOT,
        agent: { host: "127.0.0.1", port: portOf(grpc) },
        tls: null,
        admin: { host: "127.0.0.1", port: 1 },
        adminLogPath: "",
        config: {},
        env: {},
        prometheus: { path: "/metrics", backendPort: 0, tls: null },
      });
      let envoy = await startEnvoy(bootstrap);
      t.after(() => envoy.stop());
      await eventually("traffic passes", async () => (await call(toApi)).status === 200);
      const assertAllPass = async (): Promise<void> => {
        for (let count = 0; count < 40; count++) assert.equal((await call(toApi)).status, 200);
      };

      let fault: Promise<void> | "fails" | null = "fails";
      server.agent.route.detour = {
        query({ args }, here) {
          if (fault === null || !JSON.stringify(args).includes("Service.Port")) return here();
          return fault === "fails" ? Promise.reject(new OperationalError("no-leader", "No leader")) : fault.then(here);
        },
        command: (_request, here) => here(),
      };
      const Splits = [{ Weight: 50 }, { Weight: 50, ServiceSubset: "new" }];
      await write({ Kind: "service-splitter", Name: "api", Splits });
      const ofSubset = async (name: string) => [...(await envoy.stats(`^cluster\\.new\\..*\\.${name}$`)).values()][0];
      await server.advance(60_000);
      assert.equal((await manage(server, "GET", "agent/xds/clients")).json()[0].State, "pending");
      await assertAllPass();
      await envoy.stop();
      envoy = await startEnvoy(bootstrap);
      await eventually("traffic passes again", async () => (await call(toApi)).status === 200);
      await assertAllPass();
      const lag = Promise.withResolvers<void>();
      fault = lag.promise;
      await server.advance(60_000);
      await assertAllPass();
      fault = null;
      lag.resolve();
      await eventually("the subset gets traffic", () =>
        assertAllPass().then(async () => (await ofSubset("upstream_rq_total"))! > 0),
      );
      assert.deepEqual(await envoy.rejections(), []);
    },
    { startMs: Date.now() - 10_000 },
  ),
);
