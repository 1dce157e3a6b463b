// Records a data directory of version 0.1.0, and that version's answers about it:
//
//   node test/system/upgrades/record-data.ts
//
// This was run once. Do not change the recording: every later version must load all of it (data.node.test.ts).
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { brotliCompressSync } from "node:zlib";
import { launchAgent } from "../../support/process.ts";
import { ASKED, type Recording, RECORDING, RECORDED_CONFIG } from "./data.ts";
import { releasedTool } from "./released.ts";

const dir = mkdtempSync(join(tmpdir(), "proconsul-record-"));
const dataDir = join(dir, "data");
const start = async (): Promise<Awaited<ReturnType<typeof launchAgent>>> => {
  const agent = await launchAgent({ dataDir, config: RECORDED_CONFIG, tool: releasedTool("0.1.0") });
  await agent.ready();
  return agent;
};
let agent = await start();
const put = async (path: string, body?: object | string, method = "PUT"): Promise<{ ID?: string }> => {
  const { status, text } = await agent.send(method, path, body);
  if (status !== 200) throw new Error(`${method} ${path}: ${status} ${text}`);
  return text.startsWith("{") ? (JSON.parse(text) as { ID?: string }) : {};
};

// Enough writes for a snapshot, then some that are only in the log.
for (let i = 0; i < 60; i += 1) await put(`/v1/kv/many/${i % 40}`, `value ${i}`);
await put("/v1/kv/flags?flags=18446744073709551615", "largest flags");
await put("/v1/kv/b%C3%A4r/%E2%82%AC%20%2F%25", "a key that is not ASCII");
await put("/v1/kv/empty", "");
await put("/v1/kv/gone", "x");
await put("/v1/kv/gone", undefined, "DELETE");
await put("/v1/agent/service/register", {
  ID: "web-1",
  Name: "web",
  Port: 8080,
  Tags: ["a", "b"],
  Meta: { version: "1" },
  TaggedAddresses: { wan: { Address: "192.0.2.1", Port: 80 } },
  Weights: { Passing: 3, Warning: 1 },
  Checks: [{ CheckID: "ttl", Name: "ttl", TTL: "87600h", Status: "passing" }],
});
await put("/v1/agent/check/register", { ID: "node-ttl", Name: "node", TTL: "87600h", Status: "warning", Notes: "n" });
await put("/v1/agent/check/warn/ttl?note=careful");
await put("/v1/catalog/register", {
  Node: "elsewhere",
  Address: "192.0.2.7",
  NodeMeta: { rack: "7" },
  Service: { Service: "db", ID: "db-1", Port: 5432, Tags: ["primary"] },
  Check: { Name: "db", CheckID: "db", ServiceID: "db-1", Status: "passing", Output: "fine" },
});
const { ID: session = "" } = await put("/v1/session/create", { Name: "holder", Behavior: "delete", LockDelay: "0s" });
await put(`/v1/kv/lock?acquire=${session}`, "held");
await put(
  "/v1/query",
  { Name: "find-web", Service: { Service: "web", OnlyPassing: true }, DNS: { TTL: "5s" } },
  "POST",
);
await put(
  "/v1/query",
  { Name: "t-", Template: { Type: "name_prefix_match" }, Service: { Service: "${name.suffix}" } },
  "POST",
);
await put("/v1/config", { Kind: "service-defaults", Name: "web", Protocol: "http" });
await put("/v1/config", { Kind: "proxy-defaults", Name: "global", Config: { a: { b: [1, "2"] } } });
await put("/v1/operator/autopilot/configuration", { CleanupDeadServers: false, MaxTrailingLogs: 99 });
await put("/v1/txn", [
  { KV: { Verb: "set", Key: "txn/a", Value: "YQ==" } },
  { Node: { Verb: "set", Node: { Node: "by-txn", Address: "192.0.2.8" } } },
]);
// Restart after a crash, then shut down cleanly, so that the data covers both.
await agent.kill9();
agent = await start();
await put("/v1/kv/after", "a restart");
const answers: Recording["answers"] = {};
for (const path of ASKED) answers[path] = (await agent.send("GET", path)).text;
await agent.stop();

const files: Recording["files"] = {};
const PASSING = ["agent.lock.2", "test-config.json"];
for (const name of readdirSync(dataDir, { recursive: true, encoding: "utf8" }))
  if (!PASSING.includes(name) && statSync(join(dataDir, name)).isFile())
    files[name] = readFileSync(join(dataDir, name)).toString("base64");
rmSync(dir, { recursive: true });
writeFileSync(RECORDING, brotliCompressSync(JSON.stringify({ files, answers } satisfies Recording)));
console.log(Object.keys(files).join("\n"), `\n${statSync(RECORDING).size} bytes`);
