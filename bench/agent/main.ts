// Benchmarks single agents in turn (see turns.ts). The agent is pinned to core 0 and the load to core 1.
//   node bench/agent/main.ts [--side "name=command" ...] [--runtimes node,bun] [--rounds 10] [--only kv-get,blocking]
// A side is any command that accepts Consul's arguments. The row `empty` is each runtime's limit: a handler that does
// nothing. Needs two cores and the Debian packages wrk and dnsperf.
// `--tls` repeats each row over HTTPS (HTTP/1.1) or DNS over TLS. Consul has no DNS over TLS, so a `--side` gets only
// the row for DNS over TCP.
// `--acl` adds a twin of each side that has ACLs on (see acl.ts).
// `--profile FOLDER` saves a CPU profile of each side, for ../profile.ts.
import { execFileSync } from "node:child_process";
import { parseArgs } from "node:util";
import { sidesOf, TURN_FLAGS, Turns } from "../turns.ts";
import { ACL_SETTINGS, createToken, SEND_TOKEN } from "./acl.ts";
import { dnsperf, LOAD_CORE, residentMiB, wrk } from "./load.ts";
import { wakeParked } from "./parked.ts";
import { DNS_ROWS, fill, HTTP_ROWS } from "./rows.ts";
import { type AgentUnderTest, type ServerUnderTest, startAgent, startEmpty } from "./servers.ts";

const { values: flags } = parseArgs({
  options: {
    ...TURN_FLAGS,
    tls: { type: "boolean", default: false },
    acl: { type: "boolean", default: false },
    profile: { type: "string" },
  },
});
const wants = (row: string): boolean => flags.only === "" || flags.only.split(",").includes(row);
// This process is the client of the blocking queries.
execFileSync("taskset", ["-a", "-cp", LOAD_CORE, String(process.pid)]);

/** Longer than other turns, because each begins with its handshakes. */
const TLS_SECONDS = 3;

const preamble = flags.acl ? SEND_TOKEN : "";
const agents = new Map<string, AgentUnderTest>();
const empties = new Map<string, ServerUnderTest>();
try {
  for (const [side, command] of sidesOf(flags)) {
    agents.set(side, await startAgent(side, command ?? undefined, flags.tls, {}, flags.profile));
    if (command === null && wants("empty")) empties.set(side, await startEmpty(side));
    if (!flags.acl) continue;
    const twin = await startAgent(side, command ?? undefined, flags.tls, ACL_SETTINGS);
    agents.set(`${side} with ACLs`, twin);
    await createToken(twin.base);
  }
  const turns = new Turns(agents, Number(flags.rounds));
  await turns.once("start to leader, ms", ({ startMs }) => startMs);
  await turns.once("memory idle, MiB", ({ pid }) => residentMiB(pid));
  for (const { base } of agents.values()) await fill(base);
  for (const [row, script] of Object.entries(HTTP_ROWS))
    if (wants(row)) await turns.compare(async ({ base }) => ({ [row]: await wrk(base, preamble + script, 1) }));
  for (const [row, question] of Object.entries(DNS_ROWS))
    if (wants(row)) await turns.compare(async ({ dnsPort }) => ({ [row]: await dnsperf(dnsPort, question, 1) }));
  if (flags.tls) await compareTls(turns);
  await turns.once("memory after the load, MiB", ({ pid }) => residentMiB(pid));
  for (const count of wants("blocking") ? [1000, 10_000] : [])
    for (const connection of ["keep-alive", "close"])
      await turns.compare(async (agent) => {
        const { lastMs, parkedMiB } = await wakeParked(agent, count, connection);
        return { [`${count} queries woken, ${connection}, ms`]: lastMs, "  memory while they wait, MiB": parkedMiB };
      });
  if (empties.size > 0)
    await new Turns(empties, Number(flags.rounds)).compare(async ({ base, dnsPort }) => ({
      "empty handler": await wrk(base, HTTP_ROWS["kv-get"] as string, 1),
      "empty DNS answer": await dnsperf(dnsPort, "web.service.consul A", 1),
    }));
} finally {
  for (const server of [...agents.values(), ...empties.values()]) await server.stop();
}

async function compareTls(turns: Turns<AgentUnderTest>): Promise<void> {
  for (const [row, script] of Object.entries(HTTP_ROWS))
    if (wants(row))
      await turns.compare(async ({ tls }) => ({ [`${row}, TLS`]: await wrk(tls!.base, script, TLS_SECONDS) }));
  for (const [row, question] of Object.entries(DNS_ROWS))
    if (wants(row))
      await turns.compare(async ({ dnsPort, tls }) => ({
        [`${row}, TCP`]: await dnsperf(dnsPort, question, 1, "tcp"),
        [`${row}, TLS`]: tls?.dnsPort ? await dnsperf(tls.dnsPort, question, TLS_SECONDS, "dot") : Number.NaN,
      }));
}
