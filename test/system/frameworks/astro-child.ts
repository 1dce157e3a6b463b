// Astro's sessions as in docs/app-storage.md, with that page's token. astro.slow.ts starts this program.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { eventually, eventuallyWorks } from "../../support/eventually.ts";
import { env, finish, project, run, startAgentWithToken } from "./app.ts";
import { filesUnder, writeFiles } from "./manual.ts";

const DAY_MS = 86_400_000;
const ROUTE = `export async function GET({ params, session }) {
  const visits = (await session.get("visits")) ?? 0;
  if (params.action === "count") session.set("visits", visits + 1);
  if (params.action === "leave") session.destroy();
  return Response.json(visits);
}`;

let cookie = "";
/** Returns the count that the session had before this request. */
async function visit(port: number, action: string): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${port}/${action}`, { headers: { cookie, connection: "close" } });
  assert.equal(response.status, 200);
  if (action === "count") cookie = response.headers.getSetCookie()[0].split(";")[0];
  return response.json();
}

env.ASTRO_TELEMETRY_DISABLED = "1";
writeFiles(project, { ...filesUnder("Astro sessions", "app-storage"), "src/pages/[action].js": ROUTE });
// The build needs neither the agent nor the token.
assert.deepEqual(await once(run("node_modules/.bin/astro build").child, "exit"), [0, null]);
const { kv } = await startAgentWithToken();
for (const port of [3000, 3001]) {
  env.PORT = String(port);
  run("dist/server/entry.mjs");
  await eventuallyWorks("the app listens", async () => (await visit(port, "read")) === 0);
}
const stored = async () => (await kv.list("auth/")).value;
assert.deepEqual(await stored(), []);

assert.equal(await visit(3000, "count"), 0);
assert.equal(await visit(3001, "read"), 1);
const [first] = await stored();
assert.equal(first.Key, `auth/astro/${createHash("sha256").update(cookie.split("=")[1]).digest("hex")}`);
assert.ok(Math.abs(Date.parse(first.ExpiresAt!) - Date.now() - DAY_MS) < 600_000, first.ExpiresAt);

await visit(3000, "read");
assert.deepEqual(await stored(), [first], "a read does not renew the session");
assert.equal(await visit(3001, "count"), 1);
assert.ok(Date.parse((await stored())[0].ExpiresAt!) > Date.parse(first.ExpiresAt!), "a write renews it");

assert.equal(await visit(3000, "leave"), 2);
assert.deepEqual(await stored(), []);
assert.equal(await visit(3001, "count"), 0);

await kv.expire((await stored())[0].Key, 1000);
await eventually("the session ends with its key", async () => (await visit(3000, "read")) === 0);
finish();
