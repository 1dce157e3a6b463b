// Tests the entry points for applications as they are installed. package.slow.ts calls this, so that they share a build.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { build, type Plugin } from "esbuild";
import { Miniflare } from "miniflare";
import type { Result } from "../client/runtimes/tests.ts";
import { RUNTIMES, runtimeCommand } from "../conformance/agent-process.ts";
import { type BuiltPackage, succeed } from "./built-package.ts";

const tests = fileURLToPath(new URL("../", import.meta.url));
const ENTRIES: Record<string, string> = {
  "runtimes/testing/index.ts": "proconsul/testing",
  "src/client/index.ts": "proconsul/client",
};

/** Makes the tests import the installed package instead of the sources. */
const installed: Plugin = {
  name: "installed",
  setup: (plugin) =>
    plugin.onResolve({ filter: /^(?:\.\.\/)+(?:src|runtimes)\// }, ({ path }) => {
      const entry = ENTRIES[path.replaceAll("../", "")];
      return entry === undefined
        ? { errors: [{ text: `${path} is no entry point` }] }
        : { path: entry, external: true };
    }),
};

/** Bundles test code that imports the package by name. */
async function program(contents: string): Promise<string> {
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: tests, loader: "ts" },
    bundle: true,
    format: "esm",
    target: "es2022",
    ignoreAnnotations: true,
    write: false,
    plugins: [installed],
    external: ["hono"],
    alias: {
      "node:test": join(tests, "client/runtimes/tests.ts"),
      "node:assert/strict": join(tests, "client/runtimes/assertions.ts"),
    },
  });
  return outputFiles[0]?.text ?? "";
}

/** Starts a Worker, bundled as wrangler would, without Node's modules. */
async function startWorker(contents: string, dir: string): Promise<Miniflare> {
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: dir },
    bundle: true,
    format: "esm",
    conditions: ["workerd", "worker", "browser"],
    write: false,
  });
  const modules = [{ type: "ESModule" as const, path: "worker.js", contents: outputFiles[0]?.text ?? "" }];
  return new Miniflare({ modules, compatibilityDate: "2026-04-01", cf: false });
}

const TEST_AGENT_TESTS = `import "./testing/test-agent.test.ts"; import { runAll } from "./client/runtimes/tests.ts";`;

function checkResults(results: Result[]): void {
  assert.deepEqual(
    results.filter(({ error }) => error !== null),
    [],
  );
  assert.ok(results.length >= 8, `only ${results.length} tests ran`);
}

/** Declares the tests. @param built returns the installed package */
export function appEntryTests(built: () => BuiltPackage): void {
  for (const runtime of RUNTIMES)
    test(`package: on ${runtime}, the test agent passes its tests`, async () => {
      const file = join(built().dir, `test-agent-${runtime}.mjs`);
      writeFileSync(
        file,
        await program(`${TEST_AGENT_TESTS} console.log(JSON.stringify(await runAll())); process.exit();`),
      );
      checkResults(JSON.parse(await succeed([...runtimeCommand(runtime), file], built().dir)) as Result[]);
    });

  test("package: in workerd, the test agent passes its tests", async () => {
    const source = await program(
      `${TEST_AGENT_TESTS} export default { fetch: async () => Response.json(await runAll()) };`,
    );
    const worker = await startWorker(source, built().dir);
    try {
      checkResults((await (await worker.dispatchFetch("http://worker/")).json()) as Result[]);
    } finally {
      await worker.dispose();
    }
  });
}
