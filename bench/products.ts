// The longest turn and the CPU time of requests whose limited lists multiply, beside another build. It needs Linux.
//   node bench/products.ts [--side "before=node OTHER/dist/cli.js"] [--only chain|explain|identities|patterns|largest]
//     [--over 50]
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { largestEntries } from "../test/features/mesh/largest-entries.ts";
import {
  type Asked,
  LISTED_GATEWAY,
  registrations,
  requestsToAllRoutes,
} from "../test/features/mesh/largest-requests.ts";
import type { AgentProcess } from "../test/support/process.ts";
import { ROOT, send, stallOf, startServer } from "./incoming/stall.ts";

const { values: flags } = parseArgs({
  options: {
    side: { type: "string", multiple: true, default: [] },
    only: { type: "string", default: "" },
    /** Of the requests with the largest entries, prints those with a longer turn. */
    over: { type: "string", default: "50" },
  },
});

const names = (count: number): string[] => Array.from({ length: count }, (_, at) => `s${at}`);
const usedMs = ({ pid }: AgentProcess): number =>
  Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, "utf8"), 10) / 1e6;

async function must(server: AgentProcess, ...[method, path, body]: Asked): Promise<string> {
  const { status, text } = await send(server, method, path, body);
  if (status !== 200) throw new Error(`${method} ${path}: ${status} ${text.slice(0, 200)}`);
  return text;
}

async function row(server: AgentProcess, name: string, work: () => Promise<unknown>, overMs = -1): Promise<void> {
  let result: unknown;
  const turnMs = await stallOf(server, async () => (result = await work()));
  if (turnMs > overMs)
    console.log(`  ${name.padEnd(76)} longest turn ${String(turnMs).padStart(6)} ms  ${result ?? ""}`);
}

/** Also says how much CPU time the request takes. That needs a second run, because measuring turns costs some. */
async function rowWithCost(server: AgentProcess, name: string, work: (run: number) => Promise<unknown>): Promise<void> {
  await row(server, name, async () => void (await work(0)));
  const beforeMs = usedMs(server);
  await work(1);
  console.log(`  ${"".padEnd(76)} in all       ${(usedMs(server) - beforeMs).toFixed(0).padStart(6)} ms`);
}

async function chain(server: AgentProcess): Promise<void> {
  const put = (entry: object): Promise<string> => must(server, "PUT", "/v1/config", entry);
  await put({ Kind: "proxy-defaults", Name: "global", Config: { protocol: "http" } });
  const Failover = { "*": { Targets: names(1000).map((Service) => ({ Service })) } };
  await put({ Kind: "service-resolver", Name: "big", Failover });
  const Routes = names(1000).map((name) => ({ Match: { HTTP: { PathPrefix: `/${name}` } } }));
  await rowWithCost(server, "write 1,000 routes to a resolver with 1,000 failovers", () =>
    put({ Kind: "service-router", Name: "big", Routes }),
  );
  await must(server, "GET", "/v1/discovery-chain/small");
  await rowWithCost(server, "read their chain", (run) =>
    must(server, "GET", `/v1/discovery-chain/big?compile-dc=dc${run}`),
  );
}

async function explain(server: AgentProcess): Promise<void> {
  const Rules = names(10_000)
    .map((name) => `key "${name}" { policy = "read" }`)
    .join("\n");
  await must(server, "PUT", "/v1/acl/policy", { Name: "p", Rules });
  const token = JSON.parse(await must(server, "PUT", "/v1/acl/token", { Policies: [{ Name: "p" }] }));
  const own = { "X-Consul-Token": token.SecretID };
  await row(server, "the first request of a token with 10,000 rules", async () => {
    await send(server, "GET", "/v1/kv/s0", undefined, own);
  });
  const questions = names(64).map((Segment) => ({ Resource: "key", Segment, Access: "read" }));
  await rowWithCost(server, "explain 64 questions for it", async () => {
    const { status, text } = await send(server, "POST", "/v1/acl/explain", questions, own);
    if (status !== 200) throw new Error(text);
  });
}

async function identities(server: AgentProcess): Promise<void> {
  const put = async (path: string, body: object) => JSON.parse(await must(server, "PUT", `/v1/acl/${path}`, body));
  const services = (count: number, prefix = "") => names(count).map((name) => ({ ServiceName: prefix + name }));
  const Roles = names(8).map((Name) => ({ Name }));
  for (const { Name } of Roles) await put("role", { Name, ServiceIdentities: services(8000, Name) });
  const templated = (name: string) => ({ TemplateName: "builtin/service", TemplateVariables: { name } });
  const grants = {
    "8,000 service identities": { ServiceIdentities: services(8000) },
    "16,000 service identities": { ServiceIdentities: services(16_000) },
    "8,000 node identities": { NodeIdentities: names(8000).map((NodeName) => ({ NodeName, Datacenter: "dc1" })) },
    "6,000 templated policies": { TemplatedPolicies: names(6000).map(templated) },
    "8 roles of 8,000 service identities": { Roles },
  };
  const questions = names(64).map((Segment) => ({ Resource: "service", Segment, Access: "write" }));
  for (const [title, body] of Object.entries(grants)) {
    let accessor = "";
    let own = {};
    await row(server, `write a token with ${title}`, async () => {
      const token = await put("token", body);
      [accessor, own] = [token.AccessorID, { "X-Consul-Token": token.SecretID }];
    });
    const status = async (...request: Parameters<typeof send>) => (await send(...request)).status;
    await row(server, "  its first request", () => status(server, "GET", "/v1/catalog/services", undefined, own));
    await row(server, "  explain 64 questions", () => status(server, "POST", "/v1/acl/explain", questions, own));
    await row(server, "  read it expanded", () => status(server, "GET", `/v1/acl/token/${accessor}?expanded`));
  }
  const draft = { Kind: "role", ServiceIdentities: services(16_000) };
  await row(
    server,
    "preview a role with 16,000 service identities",
    async () => void (await must(server, "POST", "/v1/internal/ui/acl-preview", draft)),
  );
}

async function patterns(server: AgentProcess): Promise<void> {
  const spaces = { Kind: "service-defaults", Name: "web", MaxInboundConnections: `${" ".repeat(50_000)}x` };
  await row(server, "a number of 50,000 spaces in an entry, without a token", async () => {
    await send(server, "PUT", "/v1/config", spaces, {});
  });
  const Regexp = `${"[ab]{1000}".repeat(4)}\\d`;
  const long = "a".repeat(20_000);
  await must(server, "PUT", "/v1/catalog/register", {
    Node: "n",
    Address: "10.0.0.1",
    Check: { Name: "c", Output: long },
  });
  await must(server, "POST", "/v1/query", {
    Name: "a",
    Template: { Type: "name_prefix_match", Regexp },
    Service: { Service: "s" },
  });
  for (const [name, path] of Object.entries({
    filter: `/v1/health/node/n?filter=${encodeURIComponent(`Output matches \`${Regexp}\``)}`,
    template: `/v1/query/${long}/explain`,
  }))
    await row(
      server,
      `a ${name} with a pattern of 4,000 characters, on a text of 20,000`,
      async () => (await send(server, "GET", path)).status,
    );
  const Service = { Service: "${".repeat(50_000) };
  await row(server, "write and use a query's template with 50,000 unclosed variables", async () => {
    await must(server, "POST", "/v1/query", { Name: "q", Template: { Type: "name_prefix_match" }, Service });
    await must(server, "GET", "/v1/query/q1/explain");
  });
  await row(server, 'a failing service of 2,000 dashes, and an alert for "*-*-*-prod"', async () => {
    const Check = { Name: "c", ServiceID: "a", Status: "critical" };
    const instance = { ID: "a", Service: "-".repeat(2000) };
    await must(server, "PUT", "/v1/catalog/register", { Node: "n", Address: "10.0.0.1", Service: instance, Check });
    // The leader looks at the catalog within half a second.
    await new Promise((done) => setTimeout(done, 1500));
  });
}

/** A stream is read until it has been quiet for this long. */
const QUIET_MS = 500;

async function drain({ base }: AgentProcess, [method, path, body]: Asked): Promise<string> {
  const quiet = new AbortController();
  const isEndless = /^\/v1\/(?:watch|agent\/(?:monitor|metrics\/stream))/.test(path);
  const wait = () => (isEndless ? setTimeout(() => quiet.abort(), QUIET_MS) : undefined);
  let bytes = 0;
  let status = 0;
  let timer = wait();
  try {
    const headers = { ...ROOT, "Accept-Encoding": "identity" };
    const reply = await fetch(base + path, { method, headers, body: JSON.stringify(body), signal: quiet.signal });
    status = reply.status;
    for await (const chunk of reply.body ?? []) {
      bytes += chunk.length;
      clearTimeout(timer);
      timer = wait();
    }
  } catch (error) {
    if (!quiet.signal.aborted) throw error;
  }
  return `${status}, ${Math.round(bytes / 1024)} KiB`;
}

async function largest(server: AgentProcess): Promise<void> {
  const entries = largestEntries();
  for (const asked of registrations()) await must(server, ...asked);
  for (const entry of [...entries, LISTED_GATEWAY]) await must(server, "PUT", "/v1/config", entry);
  const requests = requestsToAllRoutes(entries);
  console.log(`  of ${requests.length} requests with the largest entry of each kind stored, over ${flags.over} ms:`);
  for (const asked of requests) {
    const name = `${asked[0]} ${asked[1].slice(0, 60)} ${(asked[2] as { Kind?: string } | undefined)?.Kind ?? ""}`;
    await row(server, name, () => drain(server, asked), Number(flags.over));
  }
}

const receiver = createServer((_request, reply) => reply.end())
  .listen(0, "127.0.0.1")
  .unref();
await once(receiver, "listening");
const url = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`;
const ALERTS = `alerts { receivers = [{ name = "r", url = "${url}", services = ["*-*-*-prod"] }] }`;

for (const side of [...flags.side, `this=${process.execPath} ${resolve("agent.ts")}`]) {
  console.log(side.slice(0, side.indexOf("=")));
  for (const [name, measure] of Object.entries({ chain, explain, identities, patterns, largest })) {
    if (flags.only !== "" && !flags.only.split(",").includes(name)) continue;
    const server = await startServer(side.slice(side.indexOf("=") + 1), name === "patterns" ? ["-hcl", ALERTS] : []);
    try {
      await measure(server);
    } finally {
      await server.stop();
    }
  }
}
