// A program that mounts an agent's API from the installed package, behind @hono/node-server. That server replaces
// `Request` and `Response` with classes of its own.

/** Runs on Node, and fails if anything is wrong. */
export const MOUNTED_API = `import assert from "node:assert/strict";
import { once } from "node:events";
import { serve } from "@hono/node-server";
import { Hono } from "hono";
import { api } from "proconsul/hono";
import { startAgent } from "proconsul/node";

const config = { http_config: { allow_write_http_from: ["127.0.0.0/8"] }, limits: { kv_max_value_size: 100 } };
const agent = await startAgent({ dataDir: "mounted-data", config });
const began = Promise.withResolvers();
const ended = Promise.withResolvers();
const app = new Hono().use(async (c, next) => {
  if (c.req.header("x-read")) await c.req.json();
  if (c.req.query("index")) began.resolve();
  await next();
  if (c.req.query("index")) ended.resolve(c.res.status);
  if (c.req.header("x-user")) c.res.headers.append("set-cookie", "user=" + c.req.header("x-user"));
});
app.basePath("/teams/:team").route("/consul", api(agent, { guardedByApp: true }));
app.get("/own", () => agent.fetch("/v1/kv/a?raw"));
const server = serve({ fetch: app.fetch, hostname: "127.0.0.1", port: 0 });
await once(server, "listening");
const origin = "http://127.0.0.1:" + server.address().port;
const kv = origin + "/teams/red/consul/v1/kv/";

const written = await fetch(kv + "/a", { method: "PUT", body: "[ 1 ]", headers: { "x-read": "1" } });
assert.deepEqual([written.url, await written.text()], [kv + "a", "true"]);
for (const url of [kv + "a?raw", origin + "/own"])
  for (const user of ["ann", "bob", "eve"]) {
    const read = await fetch(url, { headers: { "x-user": user } });
    assert.deepEqual([await read.text(), read.headers.getSetCookie()], ["[ 1 ]", ["user=" + user]]);
  }
const body = new Blob(["x".repeat(101)]).stream();
assert.equal((await fetch(kv + "a", { method: "PUT", body, duplex: "half" })).status, 413);

const leaving = new AbortController();
const { index } = await agent.client.kv.get("a");
const abandoned = assert.rejects(fetch(kv + "a?index=" + index, { signal: leaving.signal }));
await began.promise;
leaving.abort();
await abandoned;
assert.equal(await ended.promise, 499);

const stream = await fetch(kv.replace("/kv/", "/watch/kv/a"));
await agent.close();
await stream.text();
server.close().closeAllConnections();
`;
