// Builds and runs the Next.js example with Next's own commands, in namespaces that have only loopback. The argument is
// a project in which Next.js and the packed package are installed. test/system/package/app-entries.ts starts this program.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { isolate } from "../../../scripts/fuzz-api/isolation.ts";
import { eventually } from "../../support/eventually.ts";

isolate();
const project = process.argv[2] as string;
const env = { PATH: process.env.PATH, HOME: project, NEXT_TELEMETRY_DISABLED: "1" };
const run = (file: string, ...words: string[]) =>
  spawn(process.execPath, [join(project, "node_modules", file), ...words], { cwd: project, env, stdio: "inherit" });

// The routes stand twice: as they are, and on Node.
cpSync(fileURLToPath(new URL("../../../examples/next", import.meta.url)), project, { recursive: true });
cpSync(join(project, "app/api"), join(project, "app/node"), { recursive: true });
for (const route of ["price", "restock"]) {
  const file = join(project, "app/node", route, "route.ts");
  writeFileSync(file, readFileSync(file, "utf8").replace('export const runtime = "edge";', ""));
}
assert.deepEqual(await once(run("next/dist/bin/next", "build"), "exit"), [0, null], "next build");
const manifest = JSON.parse(readFileSync(join(project, ".next/server/middleware-manifest.json"), "utf8"));
assert.deepEqual(Object.keys(manifest.functions), ["/api/price/route", "/api/restock/route"], "the edge routes");

// The ports are free, because the namespace is new. Every process ends with this one.
const agent = run("proconsul/dist/cli.js", "agent", "-dev", "-log-level=error");
run("next/dist/bin/next", "start", "--hostname", "127.0.0.1", "--port", "3000");
createServer((request, response) => response.end(request.url === "/price?article=tea" ? "42" : "0")).listen(
  4000,
  "127.0.0.1",
);
const tell = (path: string, body: unknown = {}): Promise<unknown> =>
  fetch(`http://127.0.0.1:8500/v1/${path}`, { method: "PUT", body: JSON.stringify(body) }).then(
    (response) => (response.ok ? response.text() : null),
    () => null,
  );
const ask = async (path: string, method = "GET"): Promise<[number, Record<string, unknown>]> => {
  const response = await fetch(`http://127.0.0.1:3000${path}`, { method });
  return [response.status, (await response.json()) as Record<string, unknown>];
};
await eventually("Next.js answers", () => fetch("http://127.0.0.1:3000/").catch(() => null));
const session = await eventually("the agent is ready", () => tell("session/create"));
const { ID } = JSON.parse(session as string) as { ID: string };
await tell("kv/shop/settings", { currency: "CHF" });
// Nothing listens on the second port, so a request that goes there must fail over.
for (const Port of [4000, 4001])
  await tell("agent/service/register", { Name: "prices", ID: `prices-${Port}`, Address: "127.0.0.1", Port });

const ROOTS = ["/api", "/node"];
for (const root of ROOTS) {
  for (let count = 0; count < 10; count += 1)
    assert.deepEqual(await ask(`${root}/price?article=tea`), [200, { article: "tea", price: 42, currency: "CHF" }]);
  // The second request finds the lock released.
  for (let count = 0; count < 2; count += 1)
    assert.deepEqual(await ask(`${root}/restock`, "POST"), [200, { restocked: true }]);
}
const { lockFlags } = await import("../../../src/client/index.ts");
assert.match(String(await tell(`kv/shop/restock?acquire=${ID}&flags=${lockFlags}`)), /^true/);
for (const root of ROOTS) assert.equal((await ask(`${root}/restock`, "POST"))[0], 409);

await tell("kv/shop/settings", { currency: "SEK" });
for (const root of ROOTS)
  await eventually(`${root} has the new setting`, async () => (await ask(`${root}/price`))[1].currency === "SEK");
agent.kill("SIGKILL");
await once(agent, "exit");
for (const root of ROOTS)
  assert.deepEqual(await ask(`${root}/price?article=tea`), [200, { article: "tea", price: 42, currency: "SEK" }]);
console.log("the example works");
process.exit(0);
