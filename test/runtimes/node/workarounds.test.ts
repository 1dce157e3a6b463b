// Facts that no other test would miss, such as those that only choose a message or leave a metric out. Each is compared
// with the runtime itself. If a test fails after an upgrade, change the fact.
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { Agent, createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { promisify } from "node:util";
import * as facts from "../../../runtimes/node/workarounds.ts";
import { BEFORE_IDLE_MS, temporaryDir } from "../../support/eventually.ts";
import { testAuthority } from "../../support/test-authority.ts";

/** Runs a module on this runtime, and returns what it prints. */
async function printed(source: string, variables: Record<string, string> = {}): Promise<string> {
  const words = "Deno" in globalThis ? ["eval"] : "Bun" in globalThis ? ["-e"] : ["--input-type=module", "-e"];
  const env = { HOME: process.env.HOME, NO_COLOR: "1", DENO_NO_UPDATE_CHECK: "1", ...variables };
  return (
    await promisify(execFile)(process.execPath, [...words, source], { env, timeout: BEFORE_IDLE_MS })
  ).stdout.trim();
}

/** The URL of a server that answers every request with `text`. */
async function serving(t: TestContext, text: string): Promise<string> {
  const server = createServer((_request, response) => response.setHeader("Connection", "close").end(text));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("HAS_OWN_CA_VARIABLE: the agent trusts DENO_CERT on Deno, and only there", async (t) => {
  const { path, remove } = temporaryDir();
  t.after(remove);
  const { file, pem } = await testAuthority(path);
  const source = `
    import { certificatesIn, machineRoots } from "${import.meta.resolve("../../../runtimes/node/tls/machine-authorities.ts")}";
    const [ours] = certificatesIn(${JSON.stringify(pem)});
    console.log(machineRoots().some(({ raw }) => raw.equals(ours.raw)));`;
  assert.equal(await printed(source, { DENO_CERT: file }), String("Deno" in globalThis));
});

test("FETCH_LACKS_SOCKS_AND_ALL_PROXY", async (t) => {
  const source = `console.log(await (await fetch("${await serving(t, "direct")}")).text());`;
  const way = await printed(source, { ALL_PROXY: await serving(t, "proxied") });
  assert.equal(way, facts.FETCH_LACKS_SOCKS_AND_ALL_PROXY ? "direct" : "proxied");
});

test("HIDES_CLOSED_UDP_PORTS", async () => {
  // On loopback, the refusal is there before the send returns. The other socket's packets give it turns to be read.
  const source = `
    import { createSocket } from "node:dgram";
    import { once } from "node:events";
    const [closed, other, caller] = [0, 1, 2].map(() => createSocket("udp4"));
    for (const socket of [closed, other]) await once(socket.bind(0, "127.0.0.1"), "listening");
    let error = "silence";
    caller.on("error", ({ code }) => (error = code)).connect(closed.address().port, "127.0.0.1");
    await Promise.all([once(caller, "connect"), once(closed.close(), "close")]);
    await new Promise((sent) => caller.send("a", sent));
    for (let turn = 0; turn < 100; turn++) {
      other.send("a", other.address().port, "127.0.0.1");
      await once(other, "message");
      await new Promise(setImmediate);
    }
    console.log(error);
    process.exit();`;
  assert.equal(await printed(source), facts.HIDES_CLOSED_UDP_PORTS ? "silence" : "ECONNREFUSED");
});

test("LACKS_ENGINE_METRICS", async () => {
  const source = `
    import { performance, PerformanceObserver } from "node:perf_hooks";
    let collections = 0;
    new PerformanceObserver((list) => (collections += list.getEntries().length)).observe({ entryTypes: ["gc"] });
    for (let turn = 0; turn < 30 && collections === 0; turn++) {
      globalThis.garbage = Array.from({ length: 100_000 }, () => ({}));
      await new Promise(setImmediate);
    }
    console.log(collections > 0, performance.eventLoopUtilization().active > 0);`;
  assert.equal(await printed(source), facts.LACKS_ENGINE_METRICS ? "false false" : "true true");
});

test("IGNORES_LATE_V8_FLAGS", async () => {
  const source = `
    import { setFlagsFromString } from "node:v8";
    setFlagsFromString("--trace-gc");
    for (let turn = 0; turn < 30; turn++) globalThis.garbage = Array.from({ length: 100_000 }, () => ({}));`;
  assert.equal((await printed(source)) === "", facts.IGNORES_LATE_V8_FLAGS);
});

test("LACKS_V8_HEAP and IGNORES_V8_FLAGS_IN_NODE_OPTIONS: the variable that the agent names limits the heap", async () => {
  const source = `console.log(process.getBuiltinModule("v8").getHeapStatistics().heap_size_limit);`;
  const heeded = [];
  for (const name of ["NODE_OPTIONS", "DENO_V8_FLAGS"]) {
    const limit = async (mib: number) => Number(await printed(source, { [name]: `--max-old-space-size=${mib}` }));
    if ((await limit(300)) - (await limit(200)) === 100 * 1024 * 1024) heeded.push(name);
  }
  const named = facts.IGNORES_V8_FLAGS_IN_NODE_OPTIONS ? "DENO_V8_FLAGS" : "NODE_OPTIONS";
  assert.deepEqual(heeded, facts.LACKS_V8_HEAP ? [] : [named]);
});

test("HAS_PERMISSION_SANDBOX: a program that starts itself again may still read files", async (t) => {
  const { path, remove } = temporaryDir();
  t.after(remove);
  const script = join(path, "again.mjs");
  // The shell reads the words, because Deno's `node:child_process` adds permissions to those that it recognizes.
  writeFileSync(
    script,
    `import { execFileSync } from "node:child_process";
    import { statSync } from "node:fs";
    import { selfCommand } from "${import.meta.resolve("../../../runtimes/node/cli/self-command.ts")}";
    const input = [...selfCommand(), "child"].map((word) => "'" + word + "'").join(" ");
    if (process.argv[2] === "child") console.log(statSync(process.argv[1]).isFile() ? "read" : "missing");
    else console.log(execFileSync("sh", { input, encoding: "utf8" }).trim());`,
  );
  const words = "Deno" in globalThis ? ["run", "-A", script] : [script];
  assert.equal((await promisify(execFile)(process.execPath, words)).stdout, "read\n");
});

test(
  "THREAD_POOL: the pool has as many threads as the agent counts on",
  { skip: process.platform === "win32" && "it has no mkfifo" },
  async (t) => {
    const { path, remove } = temporaryDir();
    t.after(remove);
    // Each read of an empty pipe holds a thread for ever, so the process ends by a signal.
    const pipe = JSON.stringify(join(path, "pipe"));
    execFileSync("mkfifo", [join(path, "pipe")]);
    const source = `
    import fs from "node:fs";
    import { poolThreads } from "${import.meta.resolve("../../../runtimes/node/host/thread-pool.ts")}";
    fs.openSync(${pipe}, "r+");
    for (let held = 1; held < poolThreads(); held++) fs.promises.readFile(${pipe});
    for (let turn = 0; turn < 20; turn++) await fs.promises.readFile(${JSON.stringify(import.meta.filename)});
    fs.writeSync(1, "went on");
    process.kill(process.pid, "SIGKILL");`;
    for (const variables of [{}, { UV_THREADPOOL_SIZE: "40" }])
      await assert.rejects(printed(source, variables), { stdout: "went on" });
  },
);

test("workarounds: whether node:http resends a request when a reused connection breaks", async (t) => {
  let arrived = 0;
  const server = createServer(({ socket }, response) => (++arrived === 2 ? socket.destroy() : response.end()));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const agent = new Agent({ keepAlive: true });
  t.after(() => (agent.destroy(), void server.close()));
  const to = { host: "127.0.0.1", port: (server.address() as AddressInfo).port, method: "POST", agent };
  for (let sent = 0; sent < 2; sent++)
    await new Promise((done) =>
      request(to, (reply) => reply.resume().on("close", done))
        .on("error", done)
        .end("x"),
    );
  assert.equal(arrived, facts.RESENDS_ON_BROKEN_CONNECTION ? 3 : 2);
});
