// `debug`, `operator usage instances` and `exec`, against an agent in this process.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { gunzipSync } from "node:zlib";
import { cipher } from "../../runtimes/node/cipher.ts";
import { takeProfile } from "../../runtimes/node/profiles/profiler.ts";
import { serveRemoteExec } from "../../runtimes/node/remote-exec.ts";
import type { ProfileOrder } from "../../src/platform.ts";
import { text, utf8 } from "../../src/util/bytes.ts";
import { manage, newToken, ROOT } from "../agent/acl/fixture.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions } from "../support/agent.ts";
import { runCli } from "../support/commands.ts";
import { eventually } from "../support/eventually.ts";
import { unpackTar } from "../support/tar.ts";
import { FakeIo, run, until } from "./fake-io.ts";

async function start(t: TestContext, options: TestAgentOptions = {}): Promise<TestAgent> {
  const agent = await startTestAgent(options);
  t.after(() => agent.stop());
  await agent.advance(1000);
  return agent;
}

function command({ running }: TestAgent, words: string[], input = "") {
  const io = new FakeIo(words);
  io.input = utf8(input);
  const value = (url: string, init: RequestInit = {}) =>
    new Promise((resolve, reject) => {
      const signal = init.signal ?? undefined;
      signal?.throwIfAborted();
      signal?.addEventListener("abort", () => reject(signal.reason));
      void running
        .fetch(new Request(url, init))
        .then((reply) => resolve(new Response(reply.body?.pipeThrough(new TransformStream(), { signal }), reply)));
    });
  Object.defineProperty(io, "fetch", { value });
  return { io, exit: runCli(io) };
}

const ENCRYPT = btoa("0123456789abcdef");
const HOOK = "https://me:hush-1@web.test/hush-2?sig=hush-3";
const SECRETS = {
  encrypt: ENCRYPT,
  gateway_token: "hush-gateway-0123456789",
  acl: { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT, agent: ROOT, dns: "hush-4" } },
  node_meta: { api_key: "hush-5" },
  enable_local_script_checks: true,
  http_config: { response_headers: { "X-Own": "hush-6" } },
  ui_config: { metrics_provider_options_json: '{"a":"hush-7"}', metrics_proxy: { base_url: HOOK } },
  service: { name: "web", token: "hush-8", meta: { db: "postgres://me:hush-9@db.test" } },
  checks: [
    { name: "a", interval: "5s", http: HOOK, method: "POST", body: "hush-10", header: { "X-Own": ["hush-11"] } },
    { name: "b", interval: "5s", args: ["mysql", "-phush-12"] },
  ],
  watches: [
    { type: "key", key: "a", token: ROOT, args: ["notify", "hush-13"] },
    { type: "key", key: "a", token: ROOT, handler_type: "http", http_handler_config: { path: HOOK } },
  ],
};

test("a debug archive contains every capture target and no secrets", async (t) => {
  const exec = { run: async () => ({ exitCode: 1, timedOut: false, output: utf8("x\u2028hush-14"), outputTotal: 11 }) };
  const host = { hostname: "h", facts: () => ({ Host: "h" }), memory: () => process.memoryUsage() };
  const agent = await start(t, { settings: SECRETS, platform: { cipher, exec, host } });
  Object.assign(agent.platform, { profile: (order: ProfileOrder) => takeProfile({ ...order, durationMs: 0 }) });
  const { io, exit } = command(agent, ["debug", "-duration=20s", "-interval=10s", "-output=a/out", `-token=${ROOT}`]);
  await until(() => io.sleeps.size > 0);
  await manage(agent, "PUT", `kv/a?token=${ROOT}`, "hush-15");
  const { secret } = await newToken(agent, "");
  for (const ms of [10_000, 10_000]) {
    await agent.advance(ms);
    io.advance(ms);
  }
  assert.deepEqual([await exit, io.err, io.modes.get("a/out.tar.gz")], [0, "", 0o600]);
  const files = unpackTar(gunzipSync(io.files.get("a/out.tar.gz") as Uint8Array));
  const each = "T/autopilot.json T/heap.prof T/raft.json T/usage.json";
  const once = "agent.json consul.log host.json index.json members-wan.json members.json metrics.json profile.prof";
  assert.deepEqual(
    [...files.keys()].map((name) => name.slice(4).replace(/.*Z/, "T")).sort(),
    `${each} ${each} ${once}`.split(" ").sort(),
  );
  const all = [...files].map(([name, bytes]) => text(name.endsWith(".prof") ? gunzipSync(bytes) : bytes)).join("\n");
  for (const shown of ["Failed to run watch handler", '"Gauges"', "https://web.test/hidden", '"Voter"', "inuse_space"])
    assert.ok(all.includes(shown), shown);
  const secrets = ["hush", btoa("hush-15"), ROOT, ENCRYPT, secret];
  assert.deepEqual(
    all.split("\n").filter((line) => secrets.some((word) => line.includes(word))),
    [],
  );
});

test("an interrupted `debug` command saves a partial archive and reports what is missing", async (t) => {
  const agent = await start(t, { settings: { enable_debug: false } });
  const { io, exit } = command(agent, ["debug", "-archive=false", "-output=out", "-capture=logs,pprof"]);
  await until(() => io.err.includes("set enable_debug"));
  agent.agent.log.trace("seen");
  await agent.settle();
  io.signal("SIGINT");
  assert.equal(await exit, 0);
  assert.deepEqual(await io.listDir("out"), ["consul.log", "index.json"]);
  assert.match(text(await io.readFile("out/consul.log")), /agent: seen\n$/);
  assert.match(text(await io.readFile("out/index.json")), /"profile.prof": "404/);
});

test("`debug` and `operator usage` refuse wrong flags before any request", async () => {
  for (const [line, message] of [
    ["debug -duration=1s", /at least 10s/],
    ["debug -interval=1h", /between 5s and the duration/],
    ["debug -capture=kv", /Unknown target "kv"/],
    ["debug -since=1h", /keeps no past logs/],
    ["debug -output=old", /old.tar.gz already exists/],
    ["operator usage instances -billable -connect", /Cannot specify both/],
  ] as const) {
    const { code, err, lines } = await run(line, {}, (io) => io.files.set("old.tar.gz", utf8("")));
    assert.deepEqual([code, lines], [1, []]);
    assert.match(err, message);
  }
});

test("`operator usage instances` counts the service instances in the catalog", async (t) => {
  const agent = await start(t);
  for (const Node of ["a", "b"])
    await agent.fetch("PUT", "/v1/catalog/register", {
      Node,
      Address: "10.0.0.1",
      Service: { Service: "web", Port: 1, Connect: { Native: Node === "a" } },
    });
  const usage = async (...flags: string[]) => {
    const { io, exit } = command(agent, ["operator", "usage", "instances", ...flags]);
    assert.equal(await exit, 0);
    return io.out;
  };
  assert.match(
    await usage(),
    /^Billable Service Instances Total: 2\n.*\nServices +Service instances\n2 +2\n.*\nconnect-native +1\n/s,
  );
  assert.match(await usage("-billable"), /\nNodes\nDatacenter +Count\ndc1 +3\n\nTotal +3\n$/);
  assert.match(
    await usage("-connect", "-all-datacenters"),
    /^Connect Services\n.*\ndc1 +connect-native +1\n.*Total +1\n$/s,
  );
});

test("remote exec runs commands and scripts once, and reports their output and exit code", async (t) => {
  const agent = await start(t);
  t.after(serveRemoteExec(agent.agent).close);
  for (const [words, input, output] of [
    [["echo $((1+2)); exit 4"], "", /n1: 3\n==> n1: finished with exit code 4/],
    [["-"], "#!/bin/cat\nhello", /n1: hello\n==> n1: finished with exit code 0/],
    [["-shell=false", "/no/such/program"], "", /not found.*\n==> n1: finished with exit code 255/],
  ] as const) {
    const { io, exit } = command(agent, ["exec", "-wait-repl=0s", ...words], input);
    await eventually("the job ends", () => (io.advance(0), io.out.includes("finished")));
    await agent.fetch("PUT", "/v1/event/fire/_rexec", agent.agent.events.list("").at(-1)?.Payload as Uint8Array);
    await agent.advance(100);
    io.signal("SIGINT");
    await exit;
    assert.match(io.out, output);
  }
  assert.equal(agent.platform.logs.filter(({ message }) => message === "running a remote exec job").length, 3);
});

test("remote exec kills a job when the calling CLI cancels it", async (t) => {
  const agent = await start(t);
  t.after(serveRemoteExec(agent.agent).close);
  const { io, exit } = command(agent, ["exec", "-wait-repl=0s", "-wait=100ms", "echo $$; exec sleep 600"]);
  const pid = Number(await eventually("the job starts", () => (io.advance(0), /n1: (\d+)/.exec(io.out)?.[1])));
  io.signal("SIGINT");
  assert.equal(await exit, 2);
  await eventually("the job is gone", () =>
    Promise.resolve()
      .then(() => !process.kill(pid, 0))
      .catch(() => true),
  );
});
