// Spans from real Envoys arrive at a receiver, and raw JSON is obeyed only from those who may write it.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";
import { envoyUnavailable } from "../../support/envoy.ts";
import { eventually } from "../../support/eventually.ts";
import { childEnvironment, toolCommand } from "../../support/process.ts";
import { call, freePort, httpApp, intentions, Site } from "./mesh.ts";

const ROOT = "a4c1f0de-0000-4000-8000-000000000004";
const TYPES = "type.googleapis.com/envoy";
const zipkin = (collector_endpoint: string) => ({
  name: "envoy.tracers.zipkin",
  typed_config: {
    "@type": `${TYPES}.config.trace.v3.ZipkinConfig`,
    collector_cluster: "collector",
    collector_endpoint,
    collector_endpoint_version: "HTTP_JSON",
  },
});
const ofListeners = (fields: object): string =>
  JSON.stringify({
    "@type": `${TYPES}.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager.Tracing`,
    ...fields,
  });

describe("tracing", { skip: envoyUnavailable() }, () => {
  let site: Site;
  let toApi: number;
  let usual: object;
  let ofManual: string;
  const received: { path: string; body: string }[] = [];
  const defaults = (more: object = {}) =>
    site.write({ Kind: "proxy-defaults", Name: "global", Config: { ...usual, ...more } });
  const run = (line: string, token: string, input = "") => {
    const [program, ...first] = toolCommand("node");
    const env = childEnvironment({ CONSUL_HTTP_ADDR: site.agent.base, CONSUL_HTTP_TOKEN: token });
    return spawnSync(program!, [...first, ...line.split(" ")], { env, input, encoding: "utf8" });
  };
  /** Calls until the receiver has all these texts at a path. */
  const arrives = (path: string, texts: string[], headers = {}) =>
    eventually(`${texts} arrive at ${path}`, async () => {
      await call(toApi, "/", { headers });
      return texts.every((text) => received.some((each) => each.path === path && each.body.includes(text)));
    });

  before(async () => {
    const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT, agent: ROOT } };
    site = await Site.start({ config: { acl }, token: ROOT });
    const port_value = await site.serve(
      createServer((request, reply) => {
        const take = (body: Buffer) => received.push({ path: request.url!, body: body.toString("latin1") });
        void buffer(request).then(take, () => {});
        request.on("end", () => reply.writeHead(202).end());
      }),
    );
    await eventually("ACLs work", () => site.ask("GET", "acl/token/self").catch(() => null));
    const page = readFileSync(new URL("../../../docs/operating/xds.md", import.meta.url), "utf8");
    const entry = /```hcl\n([^]*?)```/.exec(page)![1]!.replace("9411", `${port_value}`);
    assert.equal(run("config write -", ROOT, entry.replace("protocol =", "Protocol =")).stderr, "");
    const { envoy_listener_tracing_json, ...rest } = (await site.ask("GET", "config/proxy-defaults/global")).Config;
    assert.equal(rest.Protocol, "http");
    ofManual = envoy_listener_tracing_json;
    usual = { ...rest, Envoy_Tracing_JSON: JSON.stringify({ http: zipkin("/bootstrap") }) };
    await defaults();
    await site.write(intentions("api", { web: "allow" }));
    toApi = await freePort();
    await site.sidecar({ Name: "api", Port: await site.serve(httpApp("api")) });
    await site.sidecar({ Name: "web" }, { Upstreams: [{ DestinationName: "api", LocalBindPort: toApi }] });
  });
  after(() => site.stop());

  test("the bootstrap's tracer continues a trace in both sidecars", async () => {
    const id = "463ac35c9f6413ad";
    const headers = { "x-b3-traceid": id, "x-b3-spanid": id, "x-b3-sampled": "1" };
    await arrives("/bootstrap", [id, '"serviceName":"web"', '"serviceName":"api"'], headers);
  });

  test("the listeners' tracer changes while Envoy runs, starts traces, and may be written in camel case", async () => {
    await defaults({ envoy_listener_tracing_json: ofManual });
    await arrives("/api/v2/spans", ['"serviceName":"web"', '"serviceName":"api"']);
    const customTags = [{ tag: "team", literal: { value: "checkout" } }];
    await defaults({ envoy_listener_tracing_json: ofListeners({ provider: zipkin("/listeners"), customTags }) });
    await arrives("/listeners", ['"kind":"CLIENT"', '"kind":"SERVER"', '"team":"checkout"']);
    const typedConfig = {
      "@type": `${TYPES}.config.trace.v3.OpenTelemetryConfig`,
      httpService: { httpUri: { uri: "http://collector/v1/traces", cluster: "collector", timeout: "5s" } },
      serviceName: "by-otlp",
    };
    const provider = { name: "envoy.tracers.opentelemetry", typedConfig };
    await defaults({ envoy_listener_tracing_json: ofListeners({ provider }) });
    await arrives("/v1/traces", ["by-otlp"]);
    for (const envoy of site.envoys) assert.deepEqual(await envoy.rejections(), []);
  });

  test("wrong tracing is named in the status, and costs no traffic", async () => {
    const cases: [unknown, RegExp][] = [
      ["{", /envoy_listener_tracing_json is ignored: it must be a string with one JSON object: ./],
      [ofListeners({ sampling: 1 }), /envoy_listener_tracing_json is ignored: .*"sampling" is unknown/],
      [ofListeners({ provider: { typed_config: { "@type": "a/b.C" } } }), /is ignored: .*b\.C/],
      ['{"@type": "a/b.C"}', /is ignored: its @type must be/],
      [ofListeners({ operation: "a".repeat(20_000) }), /is ignored: it exceeds 16 KiB/],
    ];
    for (const [envoy_listener_tracing_json, message] of cases) {
      await defaults({ envoy_listener_tracing_json });
      await site.reports("api", "warning", message);
      await eventually("calls pass", async () => (await call(toApi)).status === 200);
    }
    await defaults();
  });

  test("a registration's raw JSON needs mesh:write, and that of proxy-defaults applies otherwise", async () => {
    const { SecretID } = await site.ask("PUT", "acl/token", { ServiceIdentities: [{ ServiceName: "web" }] });
    const own = {
      ENVOY_TRACING_JSON: JSON.stringify({ http: zipkin("/own") }),
      envoy_listener_tracing_json: ofListeners({ provider: zipkin("/own") }),
    };
    const register = async (token: string, Config: object) => {
      const Proxy = { Config, Upstreams: [{ DestinationName: "api", LocalBindPort: toApi }] };
      const { Port } = await site.ask("GET", "agent/service/web-sidecar-proxy");
      const Connect = { SidecarService: { Port, Proxy, Check: { TTL: "1h", Status: "passing" } } };
      const body = JSON.stringify({ Name: "web", Address: "127.0.0.1", Connect });
      const init = { method: "PUT", headers: { "x-consul-token": token }, body };
      assert.equal((await fetch(`${site.agent.base}/v1/agent/service/register`, init)).status, 200);
      const { stdout, stderr } = run("connect envoy -sidecar-for web -bootstrap -grpc-addr 127.0.0.1:1", SecretID);
      return [JSON.parse(stdout).tracing?.http.typed_config.collector_endpoint, stderr];
    };
    const isSent = async () => JSON.stringify((await site.status("web"))!.Sent).includes("/own");

    assert.deepEqual(await register(ROOT, own), ["/own", ""]);
    await arrives("/own", ['"serviceName":"web"']);
    const [path, warnings] = await register(SecretID, own);
    assert.equal(path, "/bootstrap");
    assert.match(warnings, /^Warning: envoy_tracing_json is ignored, because .* lacks mesh:write/);
    await site.reports("web", "warning", /envoy_listener_tracing_json is ignored, because .* lacks mesh:write/);
    await eventually("the listeners lose it", async () => !(await isSent()));
    // The merge with the defaults changes which spelling comes last.
    const hidden = { ENVOY_TRACING_JSON: own.ENVOY_TRACING_JSON, Envoy_Tracing_JSON: "" };
    assert.equal((await register(SecretID, hidden))[0], "/bootstrap");
    assert.equal((await fetch(`${site.agent.base}/v1/agent/xds/raw-json/web-sidecar-proxy`)).status, 403);
  });

  test("tracing that only Envoy can refuse is left out, also for a sidecar that starts with it", async () => {
    const changed = (fields: object) => {
      const { name, typed_config } = zipkin("/wrong");
      return { name, typed_config: { ...typed_config, ...fields } };
    };
    const unknown = changed({ collector_cluster: "nope" });
    const listeners = (fields: object) => ({ envoy_listener_tracing_json: ofListeners(fields) });
    const cases: [object, RegExp][] = [
      [{ Envoy_Tracing_JSON: JSON.stringify({ http: unknown }) }, /with envoy_tracing_json: .*unknown cluster 'nope'/],
      [listeners({ provider: unknown }), /with envoy_listener_tracing_json.*unknown cluster 'nope'/],
      [listeners({ provider: changed({ collector_endpoint_version: undefined }) }), /collector_endpoint_version/],
      [listeners({ provider: zipkin("/wrong"), random_sampling: { value: 1000 } }), /RandomSampling.*\[0, 100\]/],
    ];
    const ports: number[] = [];
    for (const [at, [config, reason]] of cases.entries()) {
      await defaults(config);
      const Name = `late${at}`;
      const LocalBindPort = await freePort();
      ports.push(LocalBindPort);
      await site.write(intentions("api", { web: "allow", [Name]: "allow" }));
      await site.sidecar({ Name }, { Upstreams: [{ DestinationName: "api", LocalBindPort }] });
      await site.reports(Name, "warning", new RegExp(`^Tracing is left out, because .*${reason.source}`));
      await eventually("calls pass", async () => (await call(LocalBindPort)).status === 200);
    }
    await site.settled();
    await site.write(intentions("api", { web: "allow" }));
    await eventually("a deny still applies", async () => (await call(ports.at(-1)!)).status === 403);
    await defaults(listeners({ provider: zipkin("/mended") }));
    await arrives("/mended", ['"serviceName":"web"', '"serviceName":"api"']);
    assert.deepEqual((await site.status("api"))!.Problems, []);
  });
});
