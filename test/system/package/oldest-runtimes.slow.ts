// Runs the sources on the oldest versions that docs/install.md promises. package.slow.ts tries the package on them.
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { describe, test, type TestContext } from "node:test";
import { connect as connectTls } from "node:tls";
import { fileURLToPath } from "node:url";
import { Machine } from "../../features/setup/machines.ts";
import { noise } from "../../support/noise.ts";
import { freePorts } from "../../support/ports.ts";
import { type RuntimeName } from "../conformance/agent-process.ts";
import { succeed } from "./built-package.ts";
import { checkStream } from "./xds-stream.ts";
import { oldRuntime } from "./old-runtime.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));
const OLDEST = [
  ["node", "22.18.0"],
  ["bun", "1.4.0"],
  ["deno", "2.8.0"],
] as const;
const BUN_WITHOUT_TLS = "1.2.0";
const needs = (what: string): string => `${what} needs Bun 1.4 or later, and this is Bun 1.2.0. Upgrade Bun.`;

async function machineOn(t: TestContext, name: string, runtime: RuntimeName, version: string): Promise<Machine> {
  const machine = await Machine.create(t, name, runtime);
  machine.command = [...(await oldRuntime(runtime, version)), join(root, "agent.ts")];
  return machine;
}

/** Returns the flag that reads the file. */
function configure(machine: Machine, settings: object): string {
  const file = join(machine.dir, "settings.json");
  writeFileSync(file, JSON.stringify(settings));
  return `-config-file=${file}`;
}

/** Returns the reply's code. */
async function askOverTls(port: number): Promise<number> {
  const query = Buffer.from("\0\0\0\x01\0\0\0\x01\0\0\0\0\0\0\x06consul\0\0\x06\0\x01", "latin1");
  query.writeUInt16BE(query.length - 2);
  const socket = connectTls({ host: "127.0.0.1", port, rejectUnauthorized: false });
  socket.write(query);
  for await (const reply of socket) return reply[5] & 15;
  throw new Error("DNS over TLS gave no answer");
}

const isOpen = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1", () => (socket.destroy(), resolve(true)));
    socket.on("error", () => resolve(false));
  });

describe("the oldest runtimes", { concurrency: 2 }, () => {
  test("the manual promises the versions that are tested", () => {
    const page = readFileSync(join(root, "docs/install.md"), "utf8");
    for (const [runtime, version] of [...OLDEST, ["bun", BUN_WITHOUT_TLS]])
      assert.match(page, new RegExp(`^\\| ${runtime} on Linux \\|[^|]* ${version.replace(/\.0$/, "")} or later`, "im"));
  });

  for (const [runtime, version] of OLDEST)
    test(`${runtime} ${version} bootstraps and joins a secure datacenter, and serves HTTPS, gRPC and DNS over TLS`, async (t) => {
      const server = await machineOn(t, "s1", runtime, version);
      const [grpc, dnsTls] = (await freePorts(2)) as [number, number];
      assert.equal((await server.init()).code, 0);
      const { token } = server;
      const settings = { ports: { grpc, grpc_tls: -1, dns_tls: dnsTls }, acl: { tokens: { default: token } } };
      server.start([`-config-dir=${server.configDir}`, configure(server, settings)]);
      await server.untilNodes(token, ["s1"]);
      await server.until("gRPC is served", () => server.log.includes("Serving xDS"));
      await checkStream(grpc);
      assert.equal(await askOverTls(dnsTls), 0);

      const env = {
        CONSUL_HTTP_ADDR: `https://127.0.0.1:${server.ports.https}`,
        CONSUL_CACERT: join(server.configDir, "tls/agent-ca.pem"),
        CONSUL_HTTP_TOKEN: token,
      };
      const invited = await server.run(["invite", "create"], { env });
      assert.equal(invited.code, 0, invited.err);
      const client = await machineOn(t, "c1", runtime, version);
      client.start(client.flags, { PROCONSUL_INVITATION: invited.out });
      await client.untilNodes(token, ["c1", "s1"]);
      assert.equal((await client.api("PUT", "kv/a", token, {})).text, "true");
    });

  test("on Bun 1.2, agents without TLS work together, and say what is closed or limited", async (t) => {
    const server = await machineOn(t, "s1", "bun", BUN_WITHOUT_TLS);
    const client = await machineOn(t, "c1", "bun", BUN_WITHOUT_TLS);
    const [grpc] = (await freePorts(1)) as [number];
    const limits = { rpc_max_conns_per_client: 100 };
    const flags = server.flags.filter((flag) => !/^-(?:data-dir|https-port)/.test(flag));
    server.start(["-dev", ...flags, `-grpc-port=${grpc}`, configure(server, { limits })]);
    client.start([
      ...client.flags.filter((flag) => !flag.startsWith("-https-port")),
      `-retry-join=127.0.0.1:${server.ports["serf-lan"]}`,
      "-retry-interval=1s",
      configure(client, { http_config: { write_timeout: "10s" } }),
    ]);
    await client.untilNodes("", ["c1", "s1"]);
    assert.equal((await client.api("PUT", "kv/a", "", {})).text, "true");
    await server.until("a warning", () => server.log.includes(needs("limits.rpc_max_conns_per_client")));
    await client.until("a warning", () => client.log.includes(needs("HTTP with http_config.write_timeout")));
    assert.deepEqual(server.log.match(/.{0,11}(?:stays closed|Serving xDS).*/g), [
      `ports.grpc stays closed, so Envoy and gRPC clients cannot use it: ${needs("gRPC")}`,
    ]);
    assert.equal(await isOpen(grpc), false);

    configure(server, { limits, tls: { defaults: { ca_file: "ca.pem" } } });
    const reloaded = await server.api("PUT", "agent/reload", "");
    assert.equal(reloaded.text, needs("TLS between agents"));
    assert.equal((await server.api("GET", "kv/a?raw", "")).text, "{}");
  });

  test("on Bun 1.2, replies are compressed, and snapshots are saved and restored", async (t) => {
    const server = await machineOn(t, "s1", "bun", BUN_WITHOUT_TLS);
    server.start(["-dev", ...server.flags.filter((flag) => !/^-(?:data-dir|https-port)/.test(flag)), "-grpc-port=-1"]);
    await server.untilNodes("", ["s1"]);
    const address = `http://127.0.0.1:${server.ports.http}`;
    const value = noise(200_000).toString("hex");
    await fetch(`${address}/v1/kv/large`, { method: "PUT", body: value });
    const reply = await fetch(`${address}/v1/kv/large`);
    assert.equal(reply.headers.get("content-encoding"), "gzip");
    assert.equal(atob((await reply.json())[0].Value), value);

    const file = join(server.dir, "all.snap");
    const snapshot = (verb: string) => server.run(["snapshot", verb, file], { env: { CONSUL_HTTP_ADDR: address } });
    assert.equal((await snapshot("save")).code, 0);
    await fetch(`${address}/v1/kv/large`, { method: "DELETE" });
    assert.equal((await snapshot("inspect")).code, 0);
    assert.equal((await snapshot("restore")).code, 0);
    assert.equal(await (await fetch(`${address}/v1/kv/large?raw`)).text(), value);

    const whole = readFileSync(file);
    for (const body of [whole.subarray(0, -1000), Buffer.from(whole).fill(7, 100, 200)]) {
      const refused = await fetch(`${address}/v1/snapshot`, { method: "PUT", body });
      assert.match(await refused.text(), /snapshot/i);
      assert.ok(refused.status >= 400);
    }
    assert.equal(await (await fetch(`${address}/v1/kv/large?raw`)).text(), value);
    assert.doesNotMatch(server.log, /this is a bug/);
  });

  test("on Bun 1.2, every way to start with TLS is refused in one line", async (t) => {
    const machine = await machineOn(t, "s1", "bun", BUN_WITHOUT_TLS);
    const refused = async (words: string[], line: string, env = {}): Promise<void> => {
      const { code, out, err } = await machine.run(words, { env });
      assert.deepEqual([code, out, err.split("\n").length], [1, "", 2], err);
      assert.ok(err.endsWith(`${line}\n`), err);
    };
    await refused(["init", `-config-dir=${machine.configDir}`, ...machine.flags], needs("A secure datacenter"));
    assert.ok(!existsSync(machine.configDir) && !existsSync(machine.dataDir));

    const firstServer = await Machine.create(t, "s2");
    await firstServer.setUp();
    await firstServer.untilNodes(firstServer.token, ["s2"]);
    const PROCONSUL_INVITATION = await firstServer.invite(firstServer.token);
    await refused(["agent", ...machine.flags], needs("A secure datacenter"), { PROCONSUL_INVITATION });
    // As a client, it can use HTTPS.
    const secure = [`-http-addr=https://127.0.0.1:${firstServer.ports.https}`, `-token=${firstServer.token}`];
    const listed = await machine.run(["members", ...secure, `-ca-file=${firstServer.configDir}/tls/agent-ca.pem`]);
    assert.match(listed.out, /^s2 /m, listed.err);
    await firstServer.kill();
    await refused(["agent", `-config-dir=${firstServer.configDir}`], needs("TLS between agents"));
    await refused(["validate", firstServer.configDir], needs("TLS between agents"));
    assert.equal((await machine.run(["validate", "-skip-certificates", firstServer.configDir])).code, 0);

    const config = { ports: { https: machine.ports.https }, tls: { https: { cert_file: "a.pem", key_file: "b.pem" } } };
    await refused(["agent", ...machine.flags, configure(machine, config)], needs("ports.https"));
    const program = join(machine.dir, "program.ts");
    writeFileSync(
      program,
      `import { startAgent } from ${JSON.stringify(join(root, "runtimes/bun/index.ts"))};
await startAgent({ dataDir: "data", config: ${JSON.stringify(config)} }).catch((error) => console.log(error.message));`,
    );
    const bun = await oldRuntime("bun", BUN_WITHOUT_TLS);
    assert.equal(await succeed([...bun, program], machine.dir), `${needs("ports.https")}\n`);
  });
});
