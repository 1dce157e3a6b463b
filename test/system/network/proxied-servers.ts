// A scene: every proxy variable is set, and a new server needs a snapshot that is too large for a stream. Then every
// connection of the two servers, on each of their ports, must have TCP keep-alive.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { connect, createServer } from "node:net";
import { eventually } from "../../support/eventually.ts";
import { type AgentProcess, startAgentProcess } from "../../support/process.ts";
import { put, sceneCommand, shell } from "./namespace.ts";

const proxies = ["HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY"].flatMap((name) => [name, name.toLowerCase()]);
const variables = [
  ...proxies.map((name) => `${name}=http://127.0.0.1:3128`),
  "NO_PROXY=",
  "no_proxy=",
  "NODE_USE_ENV_PROXY=1",
];
const command = ["env", ...variables, ...sceneCommand()];
const WITHIN_MS = 60_000;
shell("ip address add 10.0.0.1/32 dev lo; ip address add 10.0.0.2/32 dev lo");
createServer((socket) =>
  socket.once("data", (head) => assert.fail(`the proxy got ${String(head).slice(0, 80)}`)),
).listen(3128, "127.0.0.1");

const config = { raft_snapshot_threshold: 4, raft_snapshot_interval: "1s", raft_trailing_logs: 1 };
const start = (number: number, ...args: string[]): Promise<AgentProcess> =>
  startAgentProcess(command, {
    role: "client",
    node: `n${number}`,
    config,
    args: ["-server", `-bind=10.0.0.${number}`, ...args],
  });
async function snapshotIndex({ base }: AgentProcess): Promise<number> {
  const self = (await (await fetch(`${base}/v1/agent/self`)).json()) as { Stats: { raft: Record<string, string> } };
  return Number(self.Stats.raft["last_snapshot_index"]);
}

const first = await start(1, "-bootstrap", "-grpc-port=8502");
for (let key = 0; key < 8; key++) await put(first, `kv/large${key}`, randomBytes(300_000).toString("base64"));
const written = Number((await fetch(`${first.base}/v1/kv/?keys`)).headers.get("x-consul-index"));
await eventually(
  "the log is compacted",
  () => put(first, "kv/small", Math.random()).then(async () => (await snapshotIndex(first)) > written),
  WITHIN_MS,
);
const second = await start(2, `-retry-join=10.0.0.1:${first.ports["serf-lan"]}`);
await eventually("the snapshot arrives", async () => (await snapshotIndex(second)) > written, WITHIN_MS);
await put(second, "kv/forwarded", 1);

const connections = (filter: string): string[] => shell(`ss -tnopH state established ${filter}`).split("\n");
for (const line of shell("ss -tlnpH")
  .split("\n")
  .filter((each) => each.includes(`pid=${first.pid},`))) {
  const [, host, port] = /([\d.]+):(\d+)/.exec(line)!;
  const socket = connect(Number(port), host).on("error", () => {});
  await eventually(`port ${port} has keep-alive`, () =>
    /keepalive,\d+sec/.test(connections(`dport = :${socket.localPort ?? 1}`)[0]!),
  );
  socket.destroy();
}
await eventually("the connections between the servers have keep-alive", () => {
  const between = connections("dst 10.0.0.0/24").filter(Boolean);
  return between.length > 0 && between.every((line) => /timer:\((?:keepalive|on),/.test(line));
});
process.exit(0);
