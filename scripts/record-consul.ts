// Records a snapshot, its answers and an agent's data directory from the `consul` on the PATH, for the tests.
//
//   node scripts/record-consul.ts        writes test/features/migration/consul/recorded/<version>.snap and .json
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { stringifyJson } from "../src/util/json.ts";
import { consulVersion, Lab, type LabAgent } from "../test/features/migration/consul/lab.ts";
import { answersOf, APP_TOKEN, fillSample } from "../test/features/migration/consul/sample.ts";
import { certificate } from "../test/support/certificate.ts";
import { eventually } from "../test/support/eventually.ts";

async function recordDataDir({ ask, dataDir, base }: LabAgent): Promise<Record<string, string>> {
  const HTTP = `${base}/v1/status/leader`;
  await ask("PUT", "/v1/agent/service/register", {
    ID: "api-1",
    Name: "api",
    Tags: ["a"],
    Port: 80,
    Meta: { team: "x" },
    Weights: { Passing: 5, Warning: 2 },
    Checks: [
      { CheckID: "beat", Name: "Beat", TTL: "1h", Notes: "a note", DeregisterCriticalServiceAfter: "2h" },
      { CheckID: "page", Name: "Page", HTTP, Header: { A: ["b"] }, Interval: "30s", Timeout: "2s" },
    ],
  });
  await ask("PUT", "/v1/agent/service/register", { Name: "cache", Port: 81 });
  const SidecarService = { Port: 82, Check: { Name: "alias", AliasService: "db" } };
  await ask("PUT", "/v1/agent/service/register", { Name: "db", Port: 83, Connect: { SidecarService } });
  await ask("PUT", "/v1/agent/check/register", { Name: "cron", TTL: "1h" });
  await ask("PUT", "/v1/agent/check/pass/beat?note=fine");
  await ask("PUT", "/v1/agent/check/warn/cron?note=late");
  await ask("PUT", "/v1/agent/service/maintenance/cache?enable=true&reason=repairs");
  await ask("PUT", "/v1/agent/token/default", { Token: APP_TOKEN });
  const names = globSync(["node-id", "acl-tokens.json", "{services,checks,checks/state}/????????*"], { cwd: dataDir });
  return Object.fromEntries(names.sort().map((name) => [name, readFileSync(join(dataDir, name), "utf8")]));
}

const version = consulVersion();
if (version === null) throw new Error("There is no consul on the PATH.");
const target = fileURLToPath(new URL(`../test/features/migration/consul/recorded/${version}`, import.meta.url));
const lab = new Lab();
try {
  const consul = await lab.server("consul", "old", { connect: { enabled: true } });
  await fillSample(consul.ask, certificate().cert);
  await eventually("the coordinate is stored", () => consul.ask("GET", "/v1/coordinate/node/edge"));
  const answers = await answersOf(consul.ask);
  await consul.run("consul", "snapshot", "save", `${target}.snap`);
  const dataDir = await recordDataDir(consul);
  writeFileSync(`${target}.json`, `${stringifyJson({ recordedMs: Date.now(), answers, dataDir })}\n`);
} finally {
  await lab.remove();
}
