// The part of bench/hono.ts that runs on Node, Bun or Deno, with an embedded agent. It prints its rows as JSON.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Hono } from "hono";
import { api } from "../../runtimes/hono/index.ts";
import { compare, loadOf } from "./sides.ts";

const { startAgent } = (await import(
  `../../runtimes/${process.argv[2]}/index.ts`
)) as typeof import("../../runtimes/node/index.ts");

function cpuUs(): number {
  const { user, system } = process.cpuUsage();
  return user + system;
}

const dataDir = mkdtempSync(join(tmpdir(), "proconsul-bench-"));
try {
  await using agent = await startAgent({ dataDir, config: { log_level: "error" } });
  const byHand = new Hono().all("/consul/*", (c) =>
    agent.fetch(new Request(c.req.url.replace("/consul", ""), c.req.raw)),
  );
  const env = { remoteAddr: { hostname: "192.0.2.1" } };
  const load = await loadOf(agent.client, api(agent, { guardedByApp: true }), byHand, env);
  console.log(JSON.stringify(await compare(cpuUs, load)));
} finally {
  rmSync(dataDir, { recursive: true });
}
