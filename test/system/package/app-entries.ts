// Tests the entry points for applications as they are installed. package.slow.ts calls this, so that they share a build.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { build, type Plugin } from "esbuild";
import { convertV4MiniflareOptions, Miniflare } from "miniflare";
import { type Gateway, proxySuite } from "../../runtimes/hono/suite.ts";
import { runtimeCommand, type RuntimeName, RUNTIMES } from "../../support/process.ts";
import { checkSize } from "../../support/sizes.ts";
import type { Result } from "../client-runtimes/tests.ts";
import { type BuiltPackage, succeed } from "./built-package.ts";
import { section } from "./console-examples.ts";
import { HONO } from "./hono-versions.ts";
import { MOUNTED_API } from "./mounted-api.ts";

const tests = fileURLToPath(new URL("../../", import.meta.url));
const ENTRIES: Record<string, string> = {
  "runtimes/testing/index.ts": "proconsul/testing",
  "runtimes/hono/index.ts": "proconsul/hono",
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
    external: ["hono", "@hono/node-server"],
    alias: {
      "node:test": join(tests, "system/client-runtimes/tests.ts"),
      "node:assert/strict": join(tests, "system/client-runtimes/assertions.ts"),
    },
  });
  return outputFiles[0]?.text ?? "";
}

/** Starts a Worker, bundled as wrangler would, without Node's modules. */
export async function startWorker(
  contents: string,
  dir: string,
  bindings: Record<string, string> = {},
): Promise<Miniflare> {
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: dir },
    bundle: true,
    format: "esm",
    conditions: ["workerd", "worker", "browser"],
    write: false,
  });
  const modules = [{ type: "ESModule" as const, path: "worker.js", contents: outputFiles[0]?.text ?? "" }];
  return new Miniflare(
    convertV4MiniflareOptions({
      modules,
      bindings,
      compatibilityDate: "2026-04-01",
      compatibilityFlags: ["enable_request_signal"],
      cf: false,
      // Miniflare's usual port has a Worker of its own in front, which changes requests and replies.
      unsafeDirectSockets: [{ host: "127.0.0.1", port: 0 }],
    }),
  );
}

const TEST_AGENT_TESTS = `import "./runtimes/testing/test-agent.test.ts"; import { runAll } from "./system/client-runtimes/tests.ts";`;

function checkResults(results: Result[]): void {
  assert.deepEqual(
    results.filter(({ error }) => error !== null),
    [],
  );
  assert.ok(results.length >= 8, `only ${results.length} tests ran`);
}

/** The hosts' own tooling. It is installed for these tests only. */
const TOOLING = [
  // So the proxy's tests run with Hono 4 on Node, and with the project's Hono 5 elsewhere.
  `hono@${HONO[4]}`,
  "@hono/node-server@2.2.1",
  "next@16.5.3",
  "react@19.3.1",
  "react-dom@19.3.1",
  "@types/react@19.3.5",
  "@types/node@26.6.13",
  "typescript@6.0.3",
];

/** Makes a project beside the installed package, with its archive and the tooling. Returns its folder. */
async function installTooling({ dir, archive }: BuiltPackage): Promise<string> {
  const project = join(dir, "../hosts");
  mkdirSync(project);
  writeFileSync(join(project, "package.json"), JSON.stringify({ private: true, type: "module" }));
  const flags = ["--no-audit", "--no-fund", "--ignore-scripts", "--prefer-offline"];
  await succeed(["npm", "install", ...flags, archive, ...TOOLING], project);
  return project;
}

/** How each runtime's own server takes `app` and prints its port. */
const SERVE: Record<RuntimeName, string> = {
  node: `import { serve } from "@hono/node-server";
    serve({ fetch: app.fetch, hostname: "127.0.0.1", port: 0 }, ({ port }) => console.log(String(port)));`,
  bun: `console.log(String(Bun.serve({ fetch: app.fetch, hostname: "127.0.0.1", port: 0 }).port));`,
  deno: `Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: ({ port }) => console.log(String(port)) }, app.fetch);`,
};
const GATEWAY = `import { gateway } from "./runtimes/hono/gateway.ts";`;

async function startGateway(runtime: RuntimeName, address: string, dir: string): Promise<Gateway> {
  const file = join(dir, `gateway-${runtime}.mjs`);
  writeFileSync(file, await program(`${GATEWAY} const app = gateway("${address}"); ${SERVE[runtime]}`));
  const [command, ...words] = runtimeCommand(runtime) as [string, ...string[]];
  const child = spawn(command, [...words, file], { cwd: dir, stdio: ["ignore", "pipe", "inherit"] });
  const exited = once(child, "exit");
  const port = Number(await Promise.race([once(child.stdout, "data"), exited.then(() => Number.NaN)]));
  const close = (): Promise<unknown> => (child.kill("SIGKILL"), exited);
  return { port, close };
}

const hasNamespaces =
  spawnSync("unshare", ["--net", "--pid", "--fork", "--mount-proc", "--map-root-user", "true"]).status === 0;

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

  test("the proconsul/hono export loads only the client and Hono, and stays within its size limit", async (t) => {
    const { outputFiles, metafile } = await build({
      stdin: { contents: `export * from "proconsul/hono";`, resolveDir: built().dir },
      bundle: true,
      format: "esm",
      write: false,
      metafile: true,
      external: ["hono"],
    });
    assert.deepEqual(
      Object.keys(metafile.inputs).filter((path) => !/<stdin>|proconsul\/dist\//.test(path)),
      [],
    );
    // Count what a runtime loads without a bundler.
    const bytes = Object.values(metafile.inputs).reduce((sum, input) => sum + input.bytes, 0);
    checkSize(t, "proconsul/hono, bytes", bytes);
    assert.doesNotMatch(outputFiles[0]?.text ?? "", /"serfHealth"|AppendEntries/);
  });

  test("the adapters share the client's files, load no package, and fit their size limits", async (t) => {
    const inputsOf = async (name: string) => {
      const stdin = { contents: `export * as all from "proconsul/${name}";`, resolveDir: built().dir };
      const { metafile } = await build({
        stdin,
        bundle: true,
        format: "esm",
        write: false,
        metafile: true,
        logLevel: "error",
      });
      return Object.entries(metafile.inputs).filter(([path]) => !path.endsWith("<stdin>"));
    };
    const shared = new Set((await inputsOf("client")).map(([path]) => path));
    for (const name of ["unstorage-driver", "better-auth"]) {
      const own = (await inputsOf(name)).filter(([path]) => !shared.has(path));
      for (const [path] of own) assert.match(path, /proconsul\/dist\//);
      const bytes = own.reduce((sum, [, input]) => sum + input.bytes, 0);
      checkSize(t, `proconsul/${name} without the client, bytes`, bytes);
    }
  });

  test("package: the manual's Hono app and test type-check, and the client is not `any`", async () => {
    const { dir } = built();
    const programs = ["hono", "testing"].map((page) => {
      const text = readFileSync(join(tests, `../docs/${page}.md`), "utf8");
      return /```ts\n([^]*?)```/.exec(text)?.[1] ?? "";
    });
    programs.push(/```ts\n([^]*?)```/.exec(section("docs/hono.md", "Call a service with `hc`"))![1]!);
    const wrong = `app.get("/", (c) => c.json(\n// @ts-expect-error\nc.var.consul.nothing));`;
    writeFileSync(join(dir, "app.ts"), `${programs.join("")}${wrong}`);
    const flags = "--ignoreConfig --noEmit --strict --target es2023 --module esnext --moduleResolution bundler";
    await succeed(["tsc", ...flags.split(" "), "app.ts"], dir);
  });

  let tooling: Promise<string> | undefined;
  const project = (): Promise<string> => (tooling ??= installTooling(built()));

  for (const runtime of RUNTIMES)
    proxySuite(`on ${runtime}`, async (address) =>
      startGateway(runtime, address, runtime === "node" ? await project() : built().dir),
    );
  proxySuite("in workerd", async (address) => {
    const source = await program(`${GATEWAY} export default gateway();`);
    const worker = await startWorker(source, built().dir, { CONSUL_HTTP_ADDR: address });
    return { port: Number((await worker.unsafeGetDirectURL()).port), close: () => worker.dispose() };
  });

  test("package: an agent's API is mounted in an app behind Hono's server for Node", async () => {
    writeFileSync(join(await project(), "mounted.mjs"), MOUNTED_API);
    await succeed([...runtimeCommand("node"), "mounted.mjs"], await project());
  });

  test(
    "package: the Next.js example builds and runs, in the edge runtime and on Node",
    { skip: !hasNamespaces && "this machine has no network namespaces" },
    async () => {
      const child = join(tests, "system/examples/next-child.ts");
      assert.match(await succeed([...runtimeCommand("node"), child, await project()], tests), /the example works\n$/);
    },
  );
}
