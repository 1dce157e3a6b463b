// `connect envoy` as a process: with a real Envoy, and with a script in its place on each runtime.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { ENVOY_VERSIONS } from "../../../src/types/envoy-versions.ts";
import { envoyPath, envoyUnavailable, runEnvoy } from "../../support/envoy.ts";
import {
  childEnvironment,
  eventually,
  RUNTIMES,
  startAgent,
  temporaryDir,
  toolCommand,
} from "../../support/process.ts";
import { testAuthority } from "../../support/test-authority.ts";
import { freePorts } from "../../support/ports.ts";

const dir = temporaryDir();
const [grpc, admin, metrics, stats, ready, sidecar, upstream] = (await freePorts(7)) as number[];
const authority = await testAuthority(dir.path);
const { files } = await authority.issue("agent");
const caller = await authority.issue("envoy");
const statsd = createSocket("udp4");
await once(statsd.bind(0, "127.0.0.1"), "listening");
const agent = await startAgent({
  config: { ports: { grpc_tls: grpc }, tls: { grpc: { ...files, verify_incoming: true } } },
});
after(async () => {
  await agent.terminate();
  statsd.close();
  dir.remove();
});
const Config = {
  bind_address: "127.0.0.1",
  envoy_prometheus_bind_addr: `127.0.0.1:${metrics}`,
  envoy_stats_bind_addr: `127.0.0.1:${stats}`,
  envoy_ready_bind_addr: `127.0.0.1:${ready}`,
  envoy_dogstatsd_url: `udp://\${HOST_IP}:${statsd.address().port}`,
  envoy_statsd_url: `unix://${dir.path}/statsd.sock`,
  envoy_stats_tags: ["Team=shop", "canary"],
  envoy_stats_flush_interval: "100ms",
};
const Proxy = { Config, Upstreams: [{ DestinationName: "api", LocalBindPort: upstream }] };
await agent.send("PUT", "/v1/agent/service/register", {
  Name: "web",
  Connect: { SidecarService: { Port: sidecar, Proxy } },
});
const WORDS = ["connect", "envoy", `-http-addr=${agent.base}`, "-sidecar-for=web", `-grpc-ca-file=${authority.file}`];
const ENV = { HOST_IP: "127.0.0.1" };

test(
  "Envoy reaches the agent over mutual TLS, and serves and sends its statistics",
  { skip: envoyUnavailable() },
  async (t) => {
    let sent = "";
    statsd.on("message", (packet) => (sent += packet));
    const own = [`-grpc-client-cert=${caller.files.cert_file}`, `-grpc-client-key=${caller.files.key_file}`];
    const more = [...own, `-envoy-binary=${envoyPath()}`, `-admin-bind=127.0.0.1:${admin}`, "--", "--concurrency", "1"];
    const envoy = await runEnvoy([...toolCommand("node"), ...WORDS, ...more], admin!, ENV);
    t.after(() => envoy.stop());
    await envoy.ready();
    const get = (port: number | undefined, path: string, method = "GET") =>
      fetch(`http://127.0.0.1:${port}${path}`, { method });
    assert.equal(await (await get(ready, "/ready")).text(), "LIVE\n");
    const lines = (await (await get(metrics, "/metrics")).text()).split("\n");
    const has = (name: string, ...labels: string[]) =>
      assert.ok(
        lines.some((line) => line.startsWith(`${name}{`) && labels.every((label) => line.includes(label))),
        name,
      );
    has(
      "envoy_server_live",
      'team="shop"',
      'canary="1"',
      'consul_source_service="web"',
      'consul_source_datacenter="dc1"',
    );
    has("envoy_cluster_membership_total", 'consul_destination_service="api"', 'consul_destination_datacenter="dc1"');
    has("envoy_tcp_downstream_cx_total", 'consul_upstream_service="api"');
    assert.equal((await get(stats, "/stats?filter=server.live")).status, 200);
    for (const port of [metrics, stats, ready]) assert.equal((await get(port, "/config_dump")).status, 404);
    assert.equal((await get(stats, "/stats/recentlookups/enable", "POST")).status, 404);
    await eventually("statistics arrive", () => /envoy\.server\.live:1\|g\|#.*team:shop/.test(sent));
    assert.deepEqual(await envoy.rejections(), []);
    // An Envoy from the PATH may have any version.
    const version = JSON.parse(await envoy.admin("/server_info")).version as string;
    assert.equal(/untested/.test(envoy.log()), !version.includes(`/${ENVOY_VERSIONS[0]!.replace(/\d+$/, "")}`));
  },
);

const script = join(dir.path, "envoy");
writeFileSync(
  script,
  `#!/bin/sh
[ "$1" = --version ] && { echo "envoy  version: abc/1.2.3/Clean/RELEASE"; exit; }
trap 'echo caught; exit 7' TERM
echo "arguments: $*"; echo "environment: $CONSUL_HTTP_TOKEN."; cat "$2"; ls -lL "$2"; echo started
while :; do sleep 0.05; done
`,
  { mode: 0o755 },
);

for (const runtime of RUNTIMES)
  test(`on ${runtime}, the token reaches Envoy unseen, and signals and the exit code pass through`, async (t) => {
    const [program, ...first] = toolCommand(runtime);
    const words = [...first, ...WORDS, "-token=hush-hush", `-envoy-binary=${script}`, "--", "-l", "debug"];
    const child = spawn(program!, words, { env: childEnvironment({ ...ENV, CONSUL_HTTP_TOKEN: "other" }) });
    t.after(() => child.kill());
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (output += chunk));
    await eventually("the script runs", () => output.includes("started") || child.exitCode !== null);
    assert.match(output, /Envoy 1\.2\.3 is untested/);
    assert.match(output, /arguments: --config-path \S+ --disable-hot-restart -l debug\nenvironment: \.\n/);
    // The file has no link.
    assert.match(output, /"value": "hush-hush"[^]*-rw------- +0 /);
    assert.doesNotMatch(String(spawnSync("ps", ["-ww", "-o", "args=", "-p", String(child.pid)]).stdout), /hush|^$/);
    child.kill("SIGTERM");
    assert.deepEqual(await once(child, "close"), [7, null]);
    assert.match(output, /caught/);
  });

test("a missing Envoy gets advice", () => {
  const [program, ...first] = toolCommand("node");
  const { status, stderr } = spawnSync(program!, [...first, ...WORDS, "-envoy-binary=no-such-envoy"], {
    env: childEnvironment(ENV),
  });
  assert.equal(status, 1);
  assert.match(String(stderr), /Cannot find the program "no-such-envoy". Install Envoy/);
});
