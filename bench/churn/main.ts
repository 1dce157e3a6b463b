// What a server and a client agent keep when names come and go, and the store stays almost empty.
//   node bench/churn/main.ts [--side "before=node OTHER/dist/cli.js"] [--runtimes node,bun] [--names 4000] [--only cached]
// Each name is a node, a service, a check, a key, a session, a policy and a token. They are written, read in all ways and
// deleted. `--only cached` instead asks the client agent for 24,000 missing services with `?cached`.
import { parseArgs } from "node:util";
import { residentMiB } from "../agent/load.ts";
import { commandOf } from "../measured.ts";
import { sidesOf, TURN_FLAGS } from "../turns.ts";
import { probed, Started } from "./agents.ts";

const { values: flags } = parseArgs({ options: { ...TURN_FLAGS, names: { type: "string" } } });
const isCached = flags.only === "cached";
const names = Number(flags.names ?? (isCached ? 24_000 : 4000));
const AT_ONCE = 16;
const VALUE_BYTES = [200, 2000, 40_000];
const A = 1;
const SRV = 33;

async function useName(server: Started, client: Started, number: number): Promise<void> {
  const name = `name-${number}`;
  const create = async (path: string, body: object): Promise<Record<string, string>> =>
    JSON.parse(await server.send("PUT", path, body)) as Record<string, string>;
  const Rules = ["service", "node", "key_prefix", "session"].map((kind) => `${kind} "${name}" { policy = "write" }`);
  const policy = await create("/v1/acl/policy", { Name: name, Rules: Rules.join("\n") });
  const token = await create("/v1/acl/token", { Policies: [{ Name: name }] });
  await create("/v1/catalog/register", {
    Node: name,
    Address: "10.0.0.1",
    Service: { Service: name, Port: 80, Tags: [name], Meta: { version: name } },
    Check: { CheckID: name, Name: name, ServiceID: name, Status: "passing", Output: "o".repeat(1000) },
  });
  const session = await create("/v1/session/create", { Node: name, NodeChecks: [name], TTL: "1h" });
  await server.send("PUT", `/v1/kv/${name}/a?acquire=${session["ID"]}`, "v".repeat(VALUE_BYTES[number % 3]!));
  const reads = [
    ...["health/service", "health/checks", "health/node", "catalog/service", "catalog/node", "session/node"].map(
      (route) => `/v1/${route}/${name}?`,
    ),
    ...["/a?", "/a?raw&", "/?recurse&", "/?keys&"].map((tail) => `/v1/kv/${name}${tail}`),
    `/v1/session/info/${session["ID"]}?`,
  ];
  const own = { "X-Consul-Token": token["SecretID"]! };
  for (const [at, path] of reads.entries()) {
    await server.send("GET", path, undefined, own);
    await server.send("GET", path + ["stale", "pretty", "consistent", "index=1"][(number + at) % 4]!);
  }
  await server.send("GET", reads[0]!, undefined, { "Accept-Encoding": "gzip" });
  await client.send("GET", `${reads[0]}cached`, undefined, own);
  await server.lookUp(`${name}.service.consul`, SRV);
  await server.lookUp(`${name}.node.consul`, A);
  await client.lookUp(`${name}.service.consul`, A);
  await server.send("DELETE", `/v1/kv/${name}/?recurse`);
  await server.send("PUT", `/v1/session/destroy/${session["ID"]}`);
  await server.send("PUT", "/v1/catalog/deregister", { Node: name });
  await server.send("DELETE", `/v1/acl/token/${token["AccessorID"]}`);
  await server.send("DELETE", `/v1/acl/policy/${policy["ID"]}`);
}

async function openQueries(server: Started): Promise<string> {
  const metrics = await server.send("GET", "/v1/agent/metrics?format=prometheus");
  return /^consul_rpc_queries_blocking (\d+)/m.exec(metrics)?.[1] ?? "?";
}

for (const [side, command] of sidesOf(flags)) {
  const start = probed(commandOf(side, command));
  const server = await Started.start(start);
  const agents = new Map([["server", server]]);
  try {
    const client = await Started.start(start, server);
    agents.set("client agent", client);
    let next = 0;
    const work = async (): Promise<void> => {
      while (next < names)
        await (isCached ? client.send("GET", `/v1/health/service/s${next++}?cached`) : useName(server, client, next++));
    };
    await Promise.all(Array.from({ length: AT_ONCE }, work));
    console.log(`${side}: ${names} names, ${await openQueries(server)} open queries`);
    for (const [role, agent] of agents) {
      const sizes = [residentMiB(agent.pid), residentMiB(agent.pid, "VmHWM"), await agent.keptMiB()].map(Math.round);
      console.log(`  ${role}: ${sizes[0]} MiB resident, ${sizes[1]} at most, ${sizes[2]} left after a collection`);
    }
  } finally {
    for (const agent of agents.values()) await agent.end();
  }
}
