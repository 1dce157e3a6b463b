// Replays the conformance scenarios against a Worker, with a fresh datacenter for each area. Reports differences from a
// real Consul's answers, other than those that all runtimes share.
//
//   node test/runtimes/cloudflare/replay.ts [--area kv,session] [--verbose]
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { eventually } from "../../support/eventually.ts";
import type { AgentProcessOptions } from "../../support/process.ts";
import { acceptedDifferences } from "../../system/conformance/accepted.ts";
import { isAclArea, type Outcome, replayArea } from "../../system/conformance/replay.ts";
import { areaNames, loadArea } from "../../system/conformance/scenario.ts";
import type { Target } from "../../system/conformance/target.ts";
import { runHere } from "./command-line.ts";
import { bundle, LocalWorker, type WorkerCode } from "./local-worker.ts";

/** All areas except ACLs. DNS steps use DNS over HTTPS, and commands use the Worker's address. */
export const AREAS: readonly string[] = areaNames().filter((name) => !isAclArea(name));

/** Placeholders for ports that a Worker lacks. Ports are replaced in every answer, so these must not occur in any. */
const NO_DNS = 64_998;
const NO_WAN = 64_999;

/** Starts a Worker that plays the part of the one recorded agent. */
export async function startWorker(code: WorkerCode, options: AgentProcessOptions = {}): Promise<Target> {
  const { config = {}, node = "n1", dc = "dc1" } = options;
  const bindings = { DATACENTERS: dc, CONFIG: JSON.stringify({ node_name: node, ...config }) };
  const worker = await LocalWorker.start({ code, bindings });
  const dir = mkdtempSync(join(tmpdir(), "proconsul-replay-"));
  await eventually("the node is in the catalog", async () => (await worker.json(`/v1/catalog/node/${node}`)) !== null);
  return {
    base: worker.base,
    ports: { http: Number(new URL(worker.base).port), dns: NO_DNS, server: 8300, "serf-lan": 8301, "serf-wan": NO_WAN },
    dir,
    hangsUp: true,
    log: () => "",
    dns: async (body) => {
      const headers = { "Content-Type": "application/dns-message" };
      const answer = await fetch(`${worker.base}/dns-query`, { method: "POST", headers, body });
      return Buffer.from(await answer.arrayBuffer());
    },
    cli: (words, step) => runHere(words, step, worker.base, dir),
    stop: async () => {
      await worker.stop();
      rmSync(dir, { recursive: true, force: true });
    },
  };
}

/** Replays an area against a Worker that runs `code`. */
export async function replayWorker(area: string, code: WorkerCode): Promise<Outcome[]> {
  return replayArea(await loadArea(area), [], (_command, options) => startWorker(code, options));
}

async function main(): Promise<number> {
  const { values: flags } = parseArgs({
    options: { area: { type: "string" }, verbose: { type: "boolean", default: false } },
  });
  const code = await bundle();
  const accepted = acceptedDifferences();
  let failed = 0;
  for (const name of flags.area?.split(",") ?? AREAS) {
    const outcomes = await replayWorker(name, code);
    const wrong = outcomes.filter(({ id, differences }) => differences.length > 0 && !accepted.has(`${name}: ${id}`));
    failed += wrong.length;
    for (const { id, differences } of wrong) {
      console.log(`FAIL ${name}: ${id}`);
      for (const line of differences.slice(0, flags.verbose ? differences.length : 4)) console.log(`       ${line}`);
    }
    console.log(`${name}: ${outcomes.length - wrong.length} of ${outcomes.length}`);
  }
  return failed === 0 ? 0 : 1;
}

if (import.meta.main) process.exit(await main());
