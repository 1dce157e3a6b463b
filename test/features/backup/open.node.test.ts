// `backup open` as a process, on each runtime.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { freePorts } from "../../support/ports.ts";
import {
  childEnvironment,
  eventually,
  RUNTIMES,
  startAgent,
  temporaryDir,
  toolCommand,
} from "../../support/process.ts";

test("`backup open` answers only the browser and the commands that have its secret", async (t) => {
  const dir = temporaryDir();
  t.after(dir.remove);
  const to = pathToFileURL(join(dir.path, "archive")).href;
  const config = { backup: { to, every: "100ms", verify: "off" } };
  const agent = await startAgent({ dataDir: join(dir.path, "data"), config });
  try {
    await agent.send("PUT", "/v1/kv/db/password", "hush");
    const [{ ModifyIndex }] = (await agent.send("GET", "/v1/kv/db/password")).json();
    const stored = async () => (await agent.send("GET", "/v1/operator/backup")).json().StoredIndex;
    await eventually("the write is stored", async () => (await stored()) >= ModifyIndex);
  } finally {
    await agent.kill();
  }
  for (const runtime of RUNTIMES) {
    const [port] = await freePorts(1);
    const [program, ...first] = toolCommand(runtime) as [string, ...string[]];
    const child = spawn(program, [...first, "backup", "open", `-http-port=${port}`, to], { env: childEnvironment() });
    const exited = once(child, "exit");
    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (output += chunk));
    try {
      const printed = /#code=(\w+)[^]*CONSUL_HTTP_ADDR=(\S+) CONSUL_HTTP_TOKEN=(\w+)\n/;
      const [, code, address, token] = await eventually("the secret", () => printed.exec(output) ?? false);
      const ask = async (path: string, headers = {}, method = "GET") => {
        const response = await fetch(`${address}/${path}`, { method, headers });
        const text = await response.text();
        return response.ok ? text : response.status;
      };
      const key = "v1/kv/db/password?raw";
      const strangers = [ask(key), ask(key, { "X-Consul-Token": code }), ask("v1/catalog/nodes")];
      assert.deepEqual(await Promise.all(strangers), [401, 401, 401], runtime);
      const pass = { "X-Proconsul-Pass": await ask("ui/pass", { "X-Proconsul-Pass": code }, "POST") };
      assert.deepEqual([await ask(key, pass), await ask(key, pass, "PUT")], ["hush", 403], runtime);
      const env = { ...childEnvironment(), CONSUL_HTTP_ADDR: address, CONSUL_HTTP_TOKEN: token };
      const { stdout } = await promisify(execFile)(program, [...first, "kv", "export", "db/"], { env });
      assert.equal(atob(JSON.parse(stdout)[0].value), "hush");
      child.kill("SIGINT");
      assert.deepEqual(await exited, [0, null], output);
    } finally {
      child.kill("SIGKILL");
      await exited;
    }
  }
});
