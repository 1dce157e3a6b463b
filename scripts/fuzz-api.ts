// Runs Schemathesis 4 (`pip install schemathesis`) against an agent and its OpenAPI document. It fails if the agent
// crashes or logs a bug, if an error has no explanation, or if a reply does not match the document. It needs Linux.
//
//   node scripts/fuzz-api.ts [--runtime bun] [--examples 25] [--seed 1] [--only PATH_REGEX] [--phases fuzzing]
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import type { TestAgent } from "../test/support/agent.ts";
import { type RuntimeName, startAgentProcess, toolCommand } from "../test/support/process.ts";
import { isolate } from "./fuzz-api/isolation.ts";
import { testDocument } from "./fuzz-api/test-document.ts";
import { HEADERS, populate, SETTINGS } from "./reference/sample-requests.ts";

const { values: options } = parseArgs({
  options: {
    runtime: { type: "string", default: "node" },
    examples: { type: "string", default: "25" },
    seed: { type: "string", default: "1" },
    only: { type: "string", default: "" },
    phases: { type: "string", default: "examples,coverage,fuzzing" },
  },
});
isolate();

const CHECKS =
  "explained_errors,status_code_conformance,content_type_conformance,response_headers_conformance,response_schema_conformance";
/** Reads come after the writes, so that they return generated records. Removals come last. */
const ROUNDS = [/^(?:PUT|POST) (?!.*(?:deregister|destroy))/, /^GET /, /^DELETE |deregister|destroy/];

const dir = mkdtempSync(join(tmpdir(), "proconsul-fuzz-api-"));
// With an empty folder as its PATH, the agent finds no systemctl and refuses OS service checks.
const environment = ["env", `PATH=${dir}`, `HOME=${dir}`, `DOCKER_HOST=unix://${dir}/none`];
const agent = await startAgentProcess([...environment, ...toolCommand(options.runtime as RuntimeName)], {
  config: {
    ...SETTINGS,
    enable_script_checks: false,
    enable_local_script_checks: false,
    disable_remote_exec: true,
    encrypt: btoa("fedcba9876543210"),
    log_level: "error",
    default_query_time: "20ms",
    max_query_time: "20ms",
  },
});

const ask: TestAgent["fetch"] = async (method, path, body) => {
  const response = await fetch(agent.base + path, { method, headers: HEADERS, body: JSON.stringify(body) });
  const bytes = Buffer.from(await response.arrayBuffer());
  const text = bytes.toString();
  return {
    status: response.status,
    bytes,
    text,
    header: (name) => response.headers.get(name),
    json: () => JSON.parse(text),
  };
};

const fixtures = await populate({ fetch: ask, advance: () => sleep(2000) });
const document = testDocument((await ask("GET", "/v1/openapi.json")).text, fixtures);
writeFileSync(join(dir, "openapi.json"), JSON.stringify(document));
const operations = Object.entries(document.paths)
  .filter(([path]) => new RegExp(options.only).test(path))
  .flatMap(([path, methods]) => Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`));
if (operations.length === 0) throw new Error(`No path matches ${options.only}`);
const env = {
  ...process.env,
  PYTHONDONTWRITEBYTECODE: "1",
  SCHEMATHESIS_HOOKS: join(import.meta.dirname, "fuzz-api/hooks.py"),
  OWN_ACCESSOR: (await ask("GET", "/v1/acl/token/self")).json().AccessorID,
};

const faults: string[] = [];
for (const round of ROUNDS) {
  const names = operations.filter((name) => round.test(name));
  if (names.length > 0 && !(await schemathesis(names))) faults.push(`Schemathesis failed for ${round}`);
}
if ((await ask("PUT", "/v1/kv/alive", "yes").catch(() => null))?.status !== 200)
  faults.push("The agent no longer takes writes");
faults.push(...new Set(agent.log().match(/^.*(?:this is a bug|cannot continue|(?:Type|Range|Assertion)Error).*$/gm)));
writeFileSync(join(dir, "agent.log"), agent.log());
await agent.stop();
report();
console.log(faults.join("\n") || "Passed");
process.exit(faults.length === 0 ? 0 : 1);

async function schemathesis(names: string[]): Promise<boolean> {
  const words = [
    "run",
    "openapi.json",
    `--url=${agent.base}`,
    `--checks=${CHECKS}`,
    `--phases=${options.phases}`,
    `--max-examples=${options.examples}`,
    `--seed=${options.seed}`,
    "--request-timeout=60",
    "--no-shrink",
    "--suppress-health-check=all",
    "--warnings=off",
    "--generation-with-security-parameters=false",
    ...Object.entries(HEADERS).map(([name, value]) => `--header=${name}:${value}`),
    ...names.map((name) => `--include-name=${name}`),
  ];
  const [code] = await once(spawn("schemathesis", words, { cwd: dir, env, stdio: "inherit" }), "exit");
  return code === 0;
}

function report(): void {
  const lines = readFileSync(join(dir, "replies.ndjson"), "utf8").trim().split("\n");
  const succeeded = lines.map((line) => JSON.parse(line) as [string, number]).filter(([, status]) => status < 300);
  const unchecked = operations.filter((name) => !succeeded.some(([operation]) => operation === name));
  console.log(`${lines.length} requests to ${operations.length} operations, of which ${succeeded.length} succeeded.`);
  console.log(`Only errors were checked for ${unchecked.length} operations: ${unchecked.join(", ")}`);
  console.log(`The replies and the agent's log are in ${dir}`);
}
