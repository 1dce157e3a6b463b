// With its default settings, nginx repeats a write whose reply was lost. Clients with `address` must not notice.
import assert from "node:assert/strict";
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { createClient, json } from "../../../src/client/index.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { childEnvironment, startAgentProcess, toolCommand } from "../../support/process.ts";

const skip = spawnSync("nginx", ["-v"]).status !== 0 && "nginx is not installed";

test("behind nginx, each write happens once although its first reply is lost", { skip }, async (t) => {
  const agent = await startAgentProcess(toolCommand("node"));
  const forms = new Set<string>();
  const loser = createServer((asked, response) => {
    const { method, url = "", headers } = asked;
    if (method !== "GET")
      forms.add(url.startsWith("/v1/once/") ? "strict" : headers["idempotency-key"] ? "header" : "plain");
    const passed = request(agent.base + url, { method, headers }, (reply) => {
      if (method === "GET") return void reply.pipe(response.writeHead(reply.statusCode!, reply.headers));
      reply.resume().once("end", () => response.destroy());
    });
    asked.pipe(passed);
  }).listen(0, "127.0.0.1");
  await once(loser, "listening");
  const [port] = await freePorts(1);
  const folders = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${kind};`);
  writeFileSync(
    join(agent.dir, "nginx.conf"),
    `daemon off; master_process off; pid nginx.pid; error_log stderr crit; events {}
    http { access_log off; ${folders.join(" ")}
      upstream agents {
        server 127.0.0.1:${(loser.address() as AddressInfo).port} max_fails=0;
        server 127.0.0.1:${agent.ports.http} backup;
      }
      server { listen 127.0.0.1:${port}; location / { proxy_pass http://agents; } } }`,
  );
  const nginx = spawn("nginx", ["-p", agent.dir, "-c", "nginx.conf"], { stdio: "inherit" });
  const ended = once(nginx, "exit");
  t.after(async () => {
    nginx.kill();
    loser.close().closeAllConnections();
    await ended.then(() => agent.stop());
  });
  const address = `http://127.0.0.1:${port}`;
  const { kv, session, status } = createClient({ address });
  await eventually("nginx answers", () => status.leader().catch(() => false));

  await kv.put("a", "1");
  await kv.put("a", "1", { ttlMs: 60_000 });
  await kv.delete("a");
  assert.deepEqual([...forms], ["plain"]);

  for (let round = 1; round <= 3; round++) {
    assert.equal((await kv.increment("count")).value, round);
    assert.equal(await kv.put("code", "x", { cas: 0 }), true);
    assert.equal((await kv.take("code"))?.Key, "code");
    assert.equal(await kv.entry("n", json<number>()).update((n) => (n ?? 0) + 1), round);
    const id = await session.create({ NodeChecks: [] });
    assert.equal((await session.list()).value.length, round);
    assert.equal(await kv.put("lock", "", { acquire: id }), true);
    assert.equal(await kv.put("lock", "", { release: id }), true);
  }
  assert.deepEqual([...forms], ["plain", "header", "strict"]);

  const [program, ...words] = toolCommand("node");
  const put = ["kv", "put", `-http-addr=${address}`, "-cas", "-modify-index=0", "new", "1"];
  const { stdout } = await promisify(execFile)(program!, [...words, ...put], { env: childEnvironment() });
  assert.match(stdout, /^Success/);
});
