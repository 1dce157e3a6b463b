// Tests a project from `new worker`, outside the checkout, in the real Wrangler. package.slow.ts runs these tests, so
// that the package is built only once.
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test, type TestContext } from "node:test";
import { codeIn, LocalWorker } from "../../runtimes/cloudflare/local-worker.ts";
import { temporaryDir } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { checkSize } from "../../support/sizes.ts";
import { releasedWorker } from "../upgrades/released-worker.ts";
import { answers, assertAnswers, fill, VARIABLES } from "../upgrades/worker-data.ts";
import { type BuiltPackage, succeed } from "./built-package.ts";
import { plain, root, section, tour, type } from "./console-examples.ts";
import { type Terminal, terminal, wranglerVariables } from "./wrangler.ts";

const PAGE = "docs/workers-app.md";
const blockOf = (text: string, language: string): string =>
  new RegExp(`^\`\`\`${language}\n([^]*?)^\`\`\`$`, "m").exec(text)?.[1] ?? "";
const textOf = async (server: Terminal, path: string): Promise<string> => (await server.fetch(path)).text();

/** Adds the tests to the current suite. @param built gives the package once it is installed */
export function workerProjectTests(built: () => BuiltPackage): void {
  describe("a project from `new worker`", () => {
    const folder = temporaryDir();
    const project = join(folder.path, "datacenter");
    const run = (command: string, cwd = project): Promise<string> =>
      succeed(["bash", "-c", command], cwd, wranglerVariables(cwd));
    const proconsul = (words: string): Promise<string> =>
      run(`${join(built().dir, "node_modules/.bin/proconsul")} ${words}`, folder.path);
    const open = async (t: TestContext, ...given: Parameters<typeof terminal>): Promise<Terminal> => {
      const started = await terminal(...given);
      t.after(() => started.stop());
      return started;
    };

    before(async () => {
      await proconsul("new worker datacenter");
      // Nothing is downloaded: Wrangler and the package's dependencies are this project's.
      const packs = join(built().dir, "../packs");
      const others = readdirSync(packs).flatMap((name) => (name.startsWith("proconsul-") ? [] : join(packs, name)));
      const flags = "--offline --no-save --ignore-scripts --no-audit --no-fund";
      await run(`npm install ${flags} ${others.join(" ")} ${join(root, "node_modules/wrangler")}`);
    });
    after(() => folder.remove());

    test("a project from `new worker` passes its own test, fits its size limit, and is ready to deploy", async (t) => {
      // Without this variable, Node would take the run for a part of this one, and skip it.
      assert.match(await run("env -u NODE_TEST_CONTEXT npm test"), /pass 1\n/);
      const said = await run("npx wrangler deploy --dry-run --outdir .wrangler/upload");
      assert.match(said, /env\.DATACENTER \(DatacenterObject\)/);
      const upload = codeIn(join(project, ".wrangler/upload"));
      // What a cold start compiles besides the modules that it imports. Joined with the rest, it has 2 MB.
      checkSize(t, "entry of a new Worker, bytes", upload["index.js"]!.length);
      assert.ok(Object.keys(upload).some((name) => name.startsWith("cloudflare/datacenter-object-")));
    });

    test("an app uses a `new worker` project as documented, and its data survives a restart", async (t) => {
      const ports = await freePorts(3);
      const [datacenterPort = 0, appPort = 0, apiPort = 0] = ports;
      const withPorts = (text: string): string =>
        text.replaceAll(/\b87(?:87|88|90)\b/g, (port) => String(ports[["8787", "8788", "8790"].indexOf(port)]));
      const files = section(PAGE, "Write the app");
      mkdirSync(join(project, "app"));
      writeFileSync(join(project, "app/worker.ts"), blockOf(files, "ts"));
      writeFileSync(join(project, "app/wrangler.jsonc"), withPorts(blockOf(files, "jsonc")));
      const steps = withPorts(section(PAGE, "Run it"));
      const [first = "", second = "", third = ""] = blockOf(steps, "sh").split("\n");
      await open(t, third, project, apiPort);
      let datacenter = await open(t, first, project, datacenterPort);
      let app = await open(t, second, project, appPort, "/checkout");

      const lines = tour(steps);
      assert.equal(lines.length, 6);
      const printed = await type(
        lines.map(({ command }) => `timeout 60 bash -c ${JSON.stringify(command)}`),
        "",
      );
      for (const [at, { command, output }] of lines.entries())
        assert.equal(plain(printed[at] ?? ""), plain(output), command);
      assert.match(await textOf(datacenter, "/ui/"), /page-\w+\.js/);

      // Another holder keeps the app out, also after the restart.
      const put = async (path: string): Promise<string> => (await datacenter.fetch(path, { method: "PUT" })).text();
      const { ID } = JSON.parse(await put("/v1/session/create")) as { ID: string };
      assert.equal(await put(`/v1/kv/locks/report?acquire=${ID}&flags=${0x2ddccbc058a50c18n}`), "true");
      await Promise.all([datacenter.stop(), app.stop()]);
      rmSync(join(project, ".wrangler/registry"), { recursive: true });
      datacenter = await open(t, first, project, datacenterPort);
      app = await open(t, second, project, appPort, "/checkout");
      assert.equal(await textOf(app, "/checkout"), "new checkout\n");
      assert.equal(await textOf(app, "/orders/8"), "api got /v2/orders/8\n");
      assert.equal((await app.fetch("/report")).status, 409);
      assert.equal(await put(`/v1/kv/locks/report?release=${ID}&flags=${0x2ddccbc058a50c18n}`), "true");
      assert.equal(await textOf(app, "/report"), "made report 2\n");
    });

    test("the manual's Hono app runs, and type-checks against Cloudflare's own types", async (t) => {
      const dir = join(project, "inside");
      mkdirSync(join(dir, "src"), { recursive: true });
      const code = blockOf(section("docs/operating/cloudflare.md", "Put it inside your app"), "ts");
      const fits = "\ndeclare const env: Env;\nvoid (() => datacenterFetch(env));\n";
      writeFileSync(join(dir, "src/index.ts"), code + fits);
      const config = readFileSync(join(project, "wrangler.jsonc"), "utf8");
      writeFileSync(join(dir, "wrangler.jsonc"), config.replace('"base_dir": "', '"base_dir": "../'));
      const [port = 0] = await freePorts(1);
      const app = await open(t, `npx wrangler dev --port ${port}`, dir, port);
      await app.fetch("/consul/v1/kv/colors/sky", { method: "PUT", body: "blue" });
      assert.equal(await textOf(app, "/colors"), '["colors/sky"]');
      await app.stop();
      await run("npx wrangler types", dir);
      const compilerOptions = { strict: true, noEmit: true, module: "preserve", lib: ["esnext"], types: [] };
      writeFileSync(join(dir, "tsconfig.json"), JSON.stringify({ compilerOptions }));
      await run("tsc -p .", dir);
    });

    test(`a \`new worker\` project opens the data of a 0.8.0 Worker deployed from a clone`, async (t) => {
      const dir = join(folder.path, "moved");
      // Both Cloudflare and workerd keep objects under the Worker's name. LocalWorker's is "worker".
      await proconsul(`new worker moved -all-objects -name worker`);
      symlinkSync(join(project, "node_modules"), join(dir, "node_modules"));
      const state = join(dir, ".wrangler/state/v3");
      const released = await LocalWorker.start({ code: releasedWorker(), bindings: VARIABLES, dir: state });
      t.after(() => released.stop());
      await fill(released, `${released.base}/livez`);
      const written = await answers(released);
      await released.stop();
      const config = join(dir, "wrangler.jsonc");
      const variables = JSON.stringify(VARIABLES).slice(1, -1);
      writeFileSync(config, readFileSync(config, "utf8").replace('"DATACENTERS": "dc1"', variables));
      const port = Number(new URL(released.base).port);
      const moved = await open(t, `npx wrangler dev --port ${port}`, dir, port);
      await assertAnswers(moved, written);
      assert.equal(await (await moved.fetch("/v1/kv/new", { method: "PUT" })).text(), "true");
    });
  });
}
