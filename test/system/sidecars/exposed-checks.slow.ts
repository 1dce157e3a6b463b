// `Expose.Checks` with a real Envoy. The checks name a host that does not listen, so only the sidecar can pass them.
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { createServer } from "node:http2";
import { connect } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import type { HealthCheck } from "../../../src/types/records.ts";
import { envoyUnavailable } from "../../support/envoy.ts";
import { eventually, temporaryDir } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { call, firstBytes, httpApp, rawRequest, Site, speaks, statusIn } from "./mesh.ts";

/** Answers every call as a gRPC server that is serving. */
const grpcApp = () =>
  createServer().on("stream", (stream) => {
    stream.on("error", () => {}).resume();
    stream.respond({ ":status": 200, "content-type": "application/grpc" }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": 0 }));
    stream.end(Buffer.from([0, 0, 0, 0, 2, 8, 1]));
  });

/** Free ports in a row. */
async function portRange(count = 2): Promise<number> {
  for (;;) {
    const ports = await freePorts(8);
    const first = ports.find((port) => Array.from({ length: count }).every((_, at) => ports.includes(port + at)));
    if (first !== undefined) return first;
  }
}

test(
  "the agent's checks go through the sidecar, which lets nobody else in",
  { skip: envoyUnavailable() },
  async (t) => {
    const first = await portRange();
    const site = await Site.start({ config: { ports: { expose_min_port: first, expose_max_port: first + 1 } } });
    t.after(() => site.stop());
    const http = await site.serve(httpApp("api"));
    const grpc = await site.serve(grpcApp());
    const Checks = [
      { CheckID: "http", HTTP: `http://127.0.0.3:${http}/health?deep=1` },
      { CheckID: "grpc", GRPC: `127.0.0.3:${grpc}/api` },
      { CheckID: "tls", HTTP: `https://127.0.0.3:${http}/` },
    ].map((check) => ({ ...check, Interval: "1s" }));
    const service = { Name: "api", Port: http, Checks };
    const shows = (expected: string) =>
      eventually(`the catalog has ${expected}`, async () => {
        const checks: HealthCheck[] = await site.ask("GET", "health/checks/api");
        const [a, b] = ["http", "grpc"].map((id) => checks.find(({ CheckID }) => CheckID === id));
        return [a, b].map((each) => `${each?.Status} ${each?.ExposedPort}`).join() === expected;
      });
    const exposed = `passing ${first},passing ${first + 1}`;
    const direct = "critical 0,critical 0";

    const { port } = await site.sidecar(service, { Expose: { Checks: true } });
    await shows(exposed);
    assert.match((await site.ask("GET", "agent/checks")).http.Output, /"url":"\/health\?deep=\*\*\*"/);
    assert.doesNotMatch((await site.ask("GET", "agent/checks")).http.Output, /x-proconsul-sidecar/);
    assert.equal((await call(first, "/admin")).status, 404);
    const from = async (localAddress: string) =>
      statusIn(await firstBytes(connect({ host: "127.0.0.1", port: first, localAddress }), rawRequest("/health")));
    assert.deepEqual([await from("127.0.0.1"), await from("127.0.0.2")], [200, 0]);
    await site.reports("api", "warning", /Expose.Checks leaves out the check "tls", because it uses TLS/);
    await site.ask("PUT", "agent/check/register", { ...Checks[0], CheckID: undefined, Name: "late", ServiceID: "api" });
    await site.reports("api", "warning", /the check "late", because no port up to ports.expose_max_port is free/);
    await site.ask("PUT", "agent/check/deregister/late");

    // A proxy of another service must not get these checks, with their headers.
    const Proxy = { DestinationServiceName: "other", DestinationServiceID: "api", Expose: { Checks: true } };
    await site.ask("PUT", "agent/service/register", { Kind: "connect-proxy", Name: "other-proxy", Port: 1, Proxy });
    await site.register(service, {}, port);
    await shows(direct);
    await eventually("the listener is gone", async () => (await call(first, "/health")).status === 0);

    await site.write(speaks("api", "http", { Expose: { Checks: true } }));
    await shows(exposed);
    await site.assertNothingRejected();
    await site.ask("PUT", "agent/service/deregister/api-sidecar-proxy");
    await shows(direct);
  },
);

test("a configured service is exposed from the start, also by defaults that come later", async (t) => {
  const [app, sidecar, exposed] = await freePorts(3);
  const check = { id: "http", http: `http://127.0.0.1:${app}/health`, interval: "1s" };
  const site = await Site.start({
    config: {
      ports: { expose_min_port: exposed, expose_max_port: exposed },
      services: [{ name: "api", port: app, check, connect: { sidecar_service: { port: sidecar } } }],
      config_entries: { bootstrap: [{ Kind: "proxy-defaults", Name: "global", Expose: { Checks: true } }] },
    },
  });
  t.after(() => site.stop());
  const isExposed = async () => (await site.ask("GET", "agent/checks")).http.ExposedPort === exposed;
  await eventually("the check has its port", isExposed);
});

test("checks keep their ports over a restart, and a port that was in use is the last to be given out", async (t) => {
  const first = await portRange(3);
  const dir = temporaryDir();
  const config = { ports: { expose_min_port: first, expose_max_port: first + 2 } };
  const site = await Site.start({ config, args: [`-data-dir=${dir.path}`] });
  t.after(() => site.stop().finally(dir.remove));
  const Port = await site.serve(httpApp("any"));
  const portOf = (id: string) =>
    eventually(`${id} has a port`, async () => (await site.ask("GET", "agent/checks"))[id]?.ExposedPort);
  const add = async (Name: string) => {
    const Check = { CheckID: Name, HTTP: `http://127.0.0.1:${Port}/health`, Interval: "1h" };
    await site.register({ Name, Port, Check }, { Expose: { Checks: true } });
    return (await portOf(Name)) - first;
  };
  assert.deepEqual([await add("old"), await add("shop")], [0, 1]);
  await site.ask("PUT", "agent/service/deregister/old");
  assert.deepEqual([await add("web"), await add("api")], [2, 0]);
  const file = join(dir.path, "exposed-ports.json");
  await eventually("it is saved", () => existsSync(file) && readFileSync(file, "utf8").includes(`"api"`));
  await site.agent.kill();
  await site.startAgain();
  assert.deepEqual([await portOf("api"), await portOf("shop"), await portOf("web")], [first, first + 1, first + 2]);
});

test(
  "a sidecar that still has a port does not pass another service's check",
  { skip: envoyUnavailable() },
  async (t) => {
    const [port] = await freePorts(1);
    const config = { ports: { expose_min_port: port, expose_max_port: port } };
    // The sidecar of a second agent is as deaf to this one as a sidecar that is cut off.
    const sites: Site[] = [];
    t.after(() => Promise.all(sites.map((site) => site.stop())));
    for (const [Name, expected] of [
      ["api", /^passing/],
      ["shop", /^critical .*sidecar of another service/s],
    ] as const) {
      const site = await Site.start({ config });
      sites.push(site);
      const Port = await site.serve(httpApp(Name));
      const service = {
        Name,
        Port,
        Check: { CheckID: "http", HTTP: `http://127.0.0.3:${Port}/health`, Interval: "1s" },
      };
      await site[Name === "api" ? "sidecar" : "register"](service, { Expose: { Checks: true } });
      const shows = async () => {
        const { Status, Output } = (await site.ask("GET", "agent/checks")).http;
        return expected.test(`${Status} ${Output}`);
      };
      await eventually(`the check of ${Name} is ${expected}`, shows);
    }
  },
);
