// The settings that only an agent's process applies, on each runtime.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { test } from "node:test";
import { promisify } from "node:util";
import { gunzipSync } from "node:zlib";
import { eventually, HUNG_MS, temporaryDir } from "../../support/eventually.ts";
import { childEnvironment, RUNTIMES, startAgentProcess, toolCommand } from "../../support/process.ts";
import { testAuthority } from "../../support/test-authority.ts";

const cli = async ([program, ...words]: string[], ...args: string[]) =>
  (await promisify(execFile)(program as string, [...words, ...args], { env: childEnvironment() })).stdout;

/** Opens three connections to a server port, and counts those that get a reply. */
async function admitted(port: number, localAddress: string): Promise<number> {
  const sockets = [1, 2, 3].map(() => connect({ host: "127.0.0.1", port, localAddress }).on("error", () => {}));
  const answered = await Promise.all(
    sockets.map(
      (socket) =>
        new Promise((resolve) => {
          socket.once("data", () => resolve(true)).once("close", () => resolve(false));
          socket.write("POST /rpc/1/ping HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n");
        }),
    ),
  );
  for (const socket of sockets) socket.destroy();
  return answered.filter(Boolean).length;
}

for (const runtime of RUNTIMES)
  test(`an agent on ${runtime} applies its operator settings`, { timeout: HUNG_MS }, async (t) => {
    const dir = temporaryDir();
    let syslog = "";
    const daemon = createSocket("udp4", (message) => (syslog += `${message}\n`));
    await once(daemon.bind(0, "127.0.0.1"), "listening");
    t.after(() => daemon.close(dir.remove));
    const config = {
      server: true,
      bootstrap: true,
      addresses: { http: `unix://${dir.path}/http 127.0.0.1` },
      enable_syslog: true,
      syslog_address: `udp://127.0.0.1:${daemon.address().port}`,
      auto_reload_config: true,
      ...(runtime === "node" ? {} : { disable_remote_exec: false }),
      server_rejoin_age_max: "6h",
      limits: { rpc_max_conns_per_client: 2 },
      raft_logstore: { wal: { segment_size_mb: 1 } },
    };
    const tool = toolCommand(runtime);
    const agent = await startAgentProcess(tool, { config, role: "client" });
    t.after(() => agent.stop());
    const overSocket = `-http-addr=unix://${dir.path}/http`;

    await t.test("logs reach syslog", async () => {
      await eventually("a line", () => /^<133>1 .* - - agent: New leader elected/m.test(syslog));
    });
    await t.test("`exec` over a Unix socket runs a command only if remote exec is enabled", async () => {
      const output = await cli(tool, "exec", overSocket, "echo ran");
      assert.equal(output.includes("n1: ran"), config.disable_remote_exec === false);
    });
    await t.test("the data directory contains rotated Raft log segments and server metadata", async () => {
      for (const key of "abcd") await fetch(`${agent.base}/v1/kv/${key}`, { method: "PUT", body: key.repeat(400_000) });
      assert.ok(readdirSync(`${agent.dir}/data/raft`).includes("0000000002.log"));
      assert.ok(existsSync(`${agent.dir}/data/server_metadata.json`));
    });
    await t.test(
      "the connection limit per client does not apply to other servers",
      { skip: process.platform !== "linux" },
      async () => {
        const port = agent.ports["server"] as number;
        assert.deepEqual([await admitted(port, "127.0.0.1"), await admitted(port, "127.0.0.2")], [3, 2]);
      },
    );
    await t.test("a reload enables profiling, even after a failed reload", async () => {
      const get = (name: string) => fetch(`${agent.base}/debug/pprof/${name}`);
      writeFileSync(`${agent.dir}/agent.json`, "{");
      await eventually("the error", () => agent.log().includes("Reloading the configuration failed"));
      assert.equal((await get("")).status, 404);
      writeFileSync(`${agent.dir}/agent.json`, JSON.stringify({ ...config, enable_debug: true }));
      await eventually("the reload", async () => (await get("")).ok);
      assert.ok(gunzipSync(await (await get("heap")).arrayBuffer()).includes("inuse_"));
      assert.ok(gunzipSync(await (await get("profile?seconds=1")).arrayBuffer()).includes("nanoseconds"));
    });
    await t.test("an agent removes its Unix socket when it leaves the cluster", async () => {
      await cli(tool, "leave", overSocket);
      await eventually("it is gone", () => !existsSync(`${dir.path}/http`));
    });
  });

test("the validate command checks the certificate files", async (t) => {
  const { path, remove } = temporaryDir();
  t.after(remove);
  const authority = await testAuthority(path);
  const { files } = await authority.issue("a");
  const other = await authority.issue("b");
  const validate = (changes: object, ...flags: string[]) => {
    const config = { data_dir: path, bind_addr: "127.0.0.1", tls: { defaults: { ...files, ...changes } } };
    writeFileSync(`${path}/a.json`, JSON.stringify(config));
    return cli(toolCommand("node"), "validate", ...flags, `${path}/a.json`);
  };
  await validate({});
  await assert.rejects(validate({ key_file: other.files.key_file }), /is not the key of/);
  await assert.rejects(validate({ ca_file: `${path}/none` }), /ca_file: .*no such file/);
  await validate({ ca_file: `${path}/none` }, "-skip-certificates");
});
