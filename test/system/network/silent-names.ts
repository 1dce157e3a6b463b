// A scene: a durable server has 200 checks, and other work, whose names get no answer. The system waits for minutes, so
// whatever queues behind such a name never ends in time.
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { eventually } from "../../support/eventually.ts";
import { startAgentProcess } from "../../support/process.ts";
import { put, sceneCommand, shell } from "./namespace.ts";

const command = sceneCommand();
const WITHIN_MS = 60_000;
const FILES = {
  "resolv.conf": "nameserver 127.0.0.1\nsearch corp.test\noptions timeout:30 attempts:5\n",
  hosts: "127.0.0.1 localhost listed overruled.corp.test\n",
  "nsswitch.conf": "hosts: files dns\n",
};
for (const [name, text] of Object.entries(FILES)) {
  writeFileSync(`${tmpdir()}/${name}`, text);
  shell(`mount --bind "$TMPDIR/${name}" /etc/${name}`);
}

/** The last byte of each name's address. */
const zone = new Map([
  ["web.corp.test", 1],
  ["overruled.corp.test", 2],
]);
const unanswered = new Set<string>();
const resolver = createSocket({ type: "udp4", recvBufferSize: 4 << 20 }).bind(53, "127.0.0.1");
resolver.on("message", (query, from) => {
  const labels: string[] = [];
  let at = 12;
  for (; query[at] !== 0; at += query[at]! + 1) labels.push(query.toString("latin1", at + 1, at + 1 + query[at]!));
  const name = labels.join(".").toLowerCase();
  const last = zone.get(name);
  if (name.startsWith("silent") && last === undefined && !zone.has(name.replace(".corp.test", "")))
    return void unanswered.add(name);
  const record =
    last !== undefined && query[at + 2] === 1 ? [192, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, last] : [];
  const reply = Buffer.from([...query.subarray(0, at + 5), ...record]);
  reply.set([0x81, last === undefined ? 0x83 : 0x80, 0, 1, 0, Math.sign(record.length), 0, 0, 0, 0], 2);
  resolver.send(reply, from.port, from.address);
});
createServer((_request, reply) => reply.end()).listen(80, "127.0.0.1");

const agent = await startAgentProcess(command, {
  role: "client",
  args: ["-server", "-bootstrap"],
  config: {
    retry_join: ["silent-join.test"],
    recursors: ["silent-recursor.test"],
    telemetry: { statsd_address: "silent-statsd.test:8125" },
    ui_config: {
      enabled: true,
      metrics_provider: "prometheus",
      metrics_proxy: { base_url: "http://silent-metrics.test" },
    },
    watches: [
      {
        type: "keyprefix",
        prefix: "key",
        handler_type: "http",
        http_handler_config: { path: "http://silent-hook.test/" },
      },
    ],
  },
});
const register = (Name: string, how: object): Promise<void> =>
  put(agent, "agent/check/register", { Name, Interval: "1s", Timeout: "30s", ...how });
const checks = async (): Promise<Record<string, { Status: string; Output: string }>> =>
  (await fetch(`${agent.base}/v1/agent/checks`)).json() as never;
const passes = (name: string): Promise<boolean> =>
  eventually(`${name} passes`, async () => (await checks())[name]?.Status === "passing", WITHIN_MS);

const SILENT = Array.from({ length: 200 }, (_, at) => `silent-${at}.test`);
const Checks = SILENT.map((name, at) => {
  // Deno refuses UDP checks.
  const kind = [command[0]!.endsWith("deno") ? "TCP" : "UDP", "GRPC", "H2PING", "HTTP"][at % 20] ?? "TCP";
  return {
    CheckID: name,
    Name: name,
    [kind]: kind === "HTTP" ? `http://${name}/` : `${name}:80`,
    Interval: "3s",
    Timeout: "2s",
  };
});
await put(agent, "agent/service/register", { Name: "silent", Checks });
const outside = Buffer.from("\0\x01\x01\0\0\x01\0\0\0\0\0\0\x07outside\x04test\0\0\x01\0\x01", "latin1");
const token = createSocket("udp4");
for (let round = 0; round < 40; round++) {
  token.send(outside, agent.ports["dns"], "127.0.0.1");
  void fetch(`${agent.base}/v1/internal/ui/metrics-proxy/api/v1/query`).catch(() => {});
}
for (const name of [...SILENT, ...["join", "recursor", "statsd", "metrics", "hook"].map((use) => `silent-${use}.test`)])
  await eventually(`${name} is looked up`, () => unanswered.has(name), WITHIN_MS);

const HEALTHY = ["web.corp.test", "web", "listed", "overruled.corp.test", "localhost"];
for (const name of HEALTHY) await register(name, { TCP: `${name}:80` });
await register("http", { HTTP: "http://web/" });
await register("missing", { TCP: "missing.test:80", Status: "passing" });
for (const name of [...HEALTHY, "http"]) await passes(name);
await eventually(
  "a missing name is reported",
  async () => /ENOTFOUND/.test((await checks())["missing"]!.Output),
  WITHIN_MS,
);
for (let round = 0; round < 20; round++) await put(agent, `kv/key${round}`, round);
const failing = Object.entries(await checks()).filter(([, { Status }]) => Status !== "passing");
assert.deepEqual(failing.map(([name]) => name).sort(), [...SILENT, "missing"].sort());

await register("returning", { TCP: "silent-returning.test:80" });
await eventually("the name is looked up", () => unanswered.has("silent-returning.test"), WITHIN_MS);
zone.set("silent-returning.test", 1);
await passes("returning");
process.exit(0);
