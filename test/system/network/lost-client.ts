// A scene: a client in another network namespace fills its limit with blocking queries. Then all its packets are lost.
import { spawn } from "node:child_process";
import { eventually, within } from "../../support/eventually.ts";
import { startAgentProcess } from "../../support/process.ts";
import { put, sceneCommand, shell } from "./namespace.ts";

const command = sceneCommand();
const LIMIT = 5;
shell(`mount -t tmpfs none /run; ip netns add far; ip link add near type veth peer name far netns far
  ip address add 10.0.0.1/24 dev near; ip link set near up
  ip -n far address add 10.0.0.2/24 dev far; ip -n far link set far up`);
const agent = await startAgentProcess(command, {
  args: ["-client=0.0.0.0"],
  config: { limits: { http_max_conns_per_client: LIMIT } },
});
await put(agent, "kv/key", 1);
const index = (await fetch(`${agent.base}/v1/kv/key`)).headers.get("x-consul-index");
const query = (wait: string): string =>
  `ip netns exec far curl -s --noproxy '*' --no-keepalive -o /dev/null -w '%{http_code}' 'http://10.0.0.1:${agent.ports["http"]}/v1/kv/key?index=${index}&wait=${wait}' || true`;
const held = (): number => shell("ss -tnH state established dst 10.0.0.2").split("\n").length - 1;

for (let count = 0; count < LIMIT; count++) spawn("sh", ["-c", query("10m")], { stdio: "ignore" });
await eventually("the limit is full", () => held() === LIMIT && shell(query("10ms")) !== "200");
const living = fetch(`${agent.base}/v1/kv/key?index=${index}&wait=10m`);
shell("ip -n far route add blackhole 10.0.0.1/32");
await within(60_000, "the lost connections end", () => held() === 0);
shell("ip -n far route del blackhole 10.0.0.1/32");
await eventually("the client is served again", () => shell(query("10ms")) === "200");
await put(agent, "kv/key", 2);
// A client that was as quiet, but is still there, keeps its connection.
process.exit((await living).ok ? 0 : 1);
