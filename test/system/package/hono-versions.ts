// The package beside an app's own Hono, and without any. These tests download Hono, as a user does.
import assert from "node:assert/strict";
import { existsSync, globSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startAgentProcess } from "../../support/process.ts";
import { type BuiltPackage, succeed } from "./built-package.ts";

/** The first version and a recent one of Hono 4, and the one that the project uses. */
export const HONO = { early: "4.0.0", 4: "4.13.28", 5: "5.0.10" } as const;
const INSTALL = {
  npm: ["npm", "install", "--no-audit", "--no-fund", "--prefer-offline"],
  bun: ["bun", "add"],
};
const TSC = "tsc --ignoreConfig --noEmit --strict --target es2023 --module esnext --moduleResolution bundler";

const SAMPLE = /```ts\n([^]*?)```/.exec(readFileSync(new URL("../../../docs/hono.md", import.meta.url), "utf8"))![1]!;
const NOT_ANY = `app.get("/", (c) => c.json(\n// @ts-expect-error\nc.var.consul.nothing));`;
/** Runs the sample against an agent from the library, which answers in place of the sample's address. */
const USES_SAMPLE = `import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { startTestAgent } from "proconsul/testing";
const agent = await startTestAgent();
const { fetch: send } = globalThis;
globalThis.fetch = (url, init) => (new URL(url).port === "8500" ? agent.fetch : send)(url, init);
const api = createServer(async (q, r) => r.end([q.method, q.url, await text(q)].join(" "))).listen(0, "127.0.0.1");
await once(api, "listening");
await agent.client.kv.put("flags/new-checkout", "true");
await agent.client.agent.registerService({ Name: "api", Address: "127.0.0.1", Port: api.address().port });
${SAMPLE}
console.log(await (await app.request("/checkout")).text());
console.log(await (await app.request("/api/orders", { method: "POST", body: "two" })).text());
process.exit();`;

/** Makes an empty project beside the installed package. */
function emptyProject({ dir }: BuiltPackage): string {
  const project = mkdtempSync(join(dir, "../app-"));
  writeFileSync(join(project, "package.json"), JSON.stringify({ private: true, type: "module" }));
  return project;
}

const copiesOfHono = (project: string): string[] =>
  globSync("node_modules/**/hono/package.json", { cwd: project }).map(
    (path) => JSON.parse(readFileSync(join(project, path), "utf8")).version,
  );

async function checkSample(project: string, runtime: string[]): Promise<void> {
  writeFileSync(join(project, "run.mjs"), USES_SAMPLE.replace("json<boolean>", "json"));
  assert.equal(await succeed([...runtime, "run.mjs"], project), "new\nPOST /orders two\n");
}

/** Declares the tests. @param built the installed package, once the tests run */
export function honoVersionTests(built: () => BuiltPackage): void {
  for (const manager of ["npm", "bun"] as const)
    for (const version of Object.values(HONO))
      for (const isHonoFirst of version === HONO.early ? [true] : [true, false])
        test(`package: the manual's Hono app works when ${manager} installs Hono ${version} ${isHonoFirst ? "first" : "last"}`, async () => {
          const project = emptyProject(built());
          const names = [`hono@${version}`, built().archive];
          for (const name of isHonoFirst ? names : names.toReversed())
            await succeed([...INSTALL[manager], name], project);
          assert.deepEqual(copiesOfHono(project), [version]);
          await checkSample(project, [manager === "npm" ? "node" : "bun"]);
          // With a single copy, the types depend only on its version.
          if (manager === "bun" || !isHonoFirst) return;
          writeFileSync(join(project, "app.ts"), SAMPLE + NOT_ANY);
          // That version's own declarations have an error.
          const more = version === HONO.early ? ["--skipLibCheck"] : [];
          await succeed([...TSC.split(" "), ...more, "app.ts"], project);
        });

  test("package: without Hono, the command, the library's agent, the Worker and the CommonJS client work", async (t) => {
    const project = emptyProject(built());
    await succeed([...INSTALL.npm, "--legacy-peer-deps", built().archive], project);
    assert.ok(!existsSync(join(project, "node_modules/hono")));
    const agent = await startAgentProcess([process.execPath, join(project, "node_modules/proconsul/dist/cli.js")]);
    t.after(() => agent.stop());
    assert.equal(await (await fetch(`${agent.base}/v1/kv/a`, { method: "PUT", body: "b" })).json(), true);
    const program = `import "proconsul/node";
      import { startTestAgent } from "proconsul/testing";
      const { client } = await startTestAgent();
      console.log(await client.kv.put("a", "b"));
      process.exit();`;
    assert.equal(await succeed(["node", "--input-type=module", "-e", program], project), "true\n");
    const worker = `export { DatacenterObject, default, serveDatacenter } from "proconsul/cloudflare";`;
    writeFileSync(join(project, "worker.ts"), worker);
    await succeed([...TSC.split(" "), "worker.ts"], project);
    await succeed(
      ["esbuild", "--bundle", "--external:cloudflare:*", "--outfile=worker.js", "--format=esm", "worker.ts"],
      project,
    );
    await succeed(["node", "node_modules/proconsul/dist/client.cjs"], project);
  });
}
