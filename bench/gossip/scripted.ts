// Measures a real server and a real client agent, idle among scripted members, for several sizes of pool at once.
//   node bench/gossip/scripted.ts [--members 50,5000] [--warm 120] [--seconds 540] [--tool <other checkout>/agent.ts]
//
// One listener on loopback answers for all scripted members, and closes each connection, as a new member would need a
// new one. It probes each agent once a second and returns each of its exchanges of state, which is a member's average
// share. There is no gossip key. CPU time is that of the agent's whole process, from Linux's /proc.
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { openRequest, requestHead, sealAnswer } from "../../src/agent/pool/datacenter-label.ts";
import { LAN_PATH } from "../../src/agent/pool/lan-pool.ts";
import { decodeRequest, encodeAnswer, encodeRequest } from "../../src/codec/gossip-message.ts";
import type { Request } from "../../src/gossip/types.ts";
import { concat } from "../../src/util/bytes.ts";
import { ScriptedMembers } from "../../test/gossip/scripted-members.ts";
import { agentPorts, folderUntilExit, portFlags, type Ports, Subprocess } from "../../test/support/subprocess.ts";
import { ENVELOPE_BYTES, fleetRecord } from "./fleet.ts";

const { values: flags } = parseArgs({
  options: {
    members: { type: "string", default: "50,5000" },
    warm: { type: "string", default: "120" },
    seconds: { type: "string", default: "540" },
    tool: { type: "string", default: fileURLToPath(new URL("../../agent.ts", import.meta.url)) },
  },
});
const SCOPE = { kind: "lan", datacenter: "dc1" } as const;

interface Agent {
  readonly name: string;
  readonly child: Subprocess;
  readonly http: number;
  readonly serf: number;
  sent: number;
}

const dir = folderUntilExit("bench-scripted-");

function start(name: string, ports: Ports, seed: number): Agent {
  const words = [
    ...(name === "server" ? ["-server", "-bootstrap-expect=1"] : []),
    `-node=${name}`,
    `-data-dir=${join(dir, String(ports.http))}`,
    "-bind=127.0.0.1",
    "-log-level=warn",
    ...portFlags({ ...ports, grpc: -1, dns: -1, "serf-wan": -1 }),
    `-retry-join=127.0.0.1:${seed}`,
    "-retry-interval=1s",
  ];
  const child = new Subprocess().spawn([process.execPath, flags.tool, "agent", ...words], { stdio: "ignore" });
  return { name, child, http: ports.http, serf: ports["serf-lan"], sent: 0 };
}

function call(agent: Agent, message: Request): void {
  const options = { host: "127.0.0.1", port: agent.serf, path: LAN_PATH, method: "POST", agent: false };
  request(options, (reply) => {
    agent.sent += ENVELOPE_BYTES + Number(reply.headers["content-length"]);
    reply.resume();
  })
    // The agent may not be listening yet.
    .on("error", () => {})
    .end(concat([requestHead(SCOPE), encodeRequest(message)]));
}

function cpuMs({ child }: Agent): number {
  const tasks = `/proc/${child.pid}/task`;
  const ns = readdirSync(tasks).map((task) => Number(readFileSync(`${tasks}/${task}/schedstat`, "utf8").split(" ")[0]));
  return ns.reduce((sum, each) => sum + each, 0) / 1e6;
}

async function measure(size: number): Promise<string[]> {
  const ports = { server: await agentPorts(), client: await agentPorts() };
  const agents: Agent[] = [];
  const listener = createServer(async (incoming, response) => {
    const bytes = await buffer(incoming);
    const message = decodeRequest(openRequest(bytes, SCOPE) as Uint8Array)!;
    const agent = agents.find(({ name }) => name === message.from)!;
    agent.sent += ENVELOPE_BYTES + bytes.length;
    const answer = sealAnswer(encodeAnswer(scripted.answer(message)));
    response.writeHead(200, { "Content-Length": answer.length, Connection: "close" }).end(answer);
    if (message.type === "push-pull" && !message.join) call(agent, { ...message, from: records[0]!.name });
    if (message.type === "digest") call(agent, { ...message, from: message.target, target: agent.name });
  });
  await once(listener.listen(0, "127.0.0.1"), "listening");
  const { port } = listener.address() as AddressInfo;
  const records = Array.from({ length: size - 2 }, (_, at) => ({ ...fleetRecord(at), address: `127.0.0.1:${port}` }));
  const scripted = new ScriptedMembers(records);
  agents.push(start("server", ports.server, port), start("client", ports.client, ports.server["serf-lan"]));
  setInterval(() => {
    for (const agent of agents)
      call(agent, { type: "ping", from: records[0]!.name, target: agent.name, updates: [], received: 0 });
  }, 1000);
  await sleep(Number(flags.warm) * 1000);
  const before = agents.map((agent) => ({ sent: agent.sent, cpu: cpuMs(agent) }));
  const seconds = Number(flags.seconds);
  await sleep(seconds * 1000);
  const lines = agents.map(async (agent, at) => {
    const sent = agent.sent - before[at]!.sent;
    const cpu = cpuMs(agent) - before[at]!.cpu;
    const resident = /^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${agent.child.pid}/status`, "utf8"))![1];
    const members = (await (await fetch(`http://127.0.0.1:${agent.http}/v1/agent/members`)).json()) as { Status: 1 }[];
    return (
      `${agent.name} that sees ${members.filter(({ Status }) => Status === 1).length} of ${size} alive: sends ` +
      `${(sent / 1000 / seconds).toFixed(2)} KB/s, ${(cpu / seconds).toFixed(2)} ms of CPU a second, ` +
      `${(Number(resident) / 1024).toFixed(0)} MiB`
    );
  });
  return Promise.all(lines);
}

const sizes = flags.members.split(",").map(Number);
if (!sizes.every((size) => Number.isInteger(size) && size > 2)) throw new Error("--members lists sizes of at least 3");
const results = await Promise.all(sizes.map(measure));
console.log(results.flat().join("\n"));
process.exit(0);
