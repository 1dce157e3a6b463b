// Each example does what its page says, against a real agent. next-child.ts runs the one for Next.js, and
// shop.slow.ts the shop.
import assert from "node:assert/strict";
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { build } from "esbuild";
import { convertV4MiniflareOptions, Miniflare } from "miniflare";
import { createClient } from "../../../src/client/index.ts";
import { type AgentProcess, eventually, startAgent } from "../../support/process.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));

/** Bundles an example into one module, resolving the package to its sources. */
async function bundle(path: string): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [join(root, "examples", path)],
    bundle: true,
    format: "esm",
    platform: "neutral",
    external: ["node:*", "cloudflare:*"],
    // Like Wrangler, leave no `using` for workerd.
    target: "es2024",
    alias: { "proconsul/client": join(root, "src/client/index.ts") },
    write: false,
  });
  return outputFiles[0]?.text ?? "";
}

describe("examples", () => {
  let agent: AgentProcess;
  let dir: string;
  const children: ChildProcess[] = [];
  /** Answers with the method, the path and the body. */
  const service = createServer(async (request, response) => {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    return response.end(`${request.method} ${request.url} ${Buffer.concat(chunks).toString()}`);
  });
  before(async () => {
    dir = mkdtempSync(join(tmpdir(), "proconsul-examples-"));
    agent = await startAgent();
    process.env.CONSUL_HTTP_ADDR = agent.base;
    await new Promise<void>((resolve) => service.listen(0, "127.0.0.1", resolve));
  });
  after(async () => {
    for (const child of children) child.kill("SIGKILL");
    service.closeAllConnections();
    service.close();
    await agent?.kill();
    rmSync(dir, { recursive: true, force: true });
  });

  test("examples: the docs page lists every example, and names only files that exist", () => {
    const page = readFileSync(join(root, "examples/README.md"), "utf8");
    const folders = readdirSync(join(root, "examples"), { withFileTypes: true }).filter((entry) => entry.isDirectory());
    assert.ok(folders.length > 0);
    for (const { name } of folders) assert.ok(page.includes(`](${name}/`), name);
    for (const [, path = ""] of page.matchAll(/\]\(([^)]+)\)/g))
      assert.ok(existsSync(join(root, "examples", path)), path);
    for (const [path = ""] of page.matchAll(/examples\/[\w./-]+/g)) assert.ok(existsSync(join(root, path)), path);
  });

  test("the Worker example matches the code in the manual", () => {
    const page = readFileSync(join(root, "docs/workers-app.md"), "utf8");
    for (const name of ["worker.ts", "wrangler.jsonc"])
      assert.ok(page.includes(`\n${readFileSync(join(root, "examples/worker", name), "utf8")}\`\`\``), name);
  });

  test("the Worker example discovers and calls a service, and reports when no instance exists", async (t) => {
    const script = await bundle("worker/worker.ts");
    const url = `http://127.0.0.1:${(service.address() as AddressInfo).port}/v2`;
    const start = (): Miniflare => {
      const started = new Miniflare(
        convertV4MiniflareOptions({
          modules: true,
          script,
          compatibilityDate: "2026-04-01",
          compatibilityFlags: ["global_fetch_strictly_public"],
          cf: false,
          bindings: { API_URL: url },
          serviceBindings: { CONSUL: { external: { address: new URL(agent.base).host, http: {} } } },
        }),
      );
      t.after(() => started.dispose());
      return started;
    };
    const first = start();
    const none = await first.dispatchFetch("http://worker/");
    assert.deepEqual(
      [none.status, await none.text()],
      [503, "NoInstanceError: no instance of api is known: no such service is registered\n"],
    );
    assert.equal(await (await first.dispatchFetch("http://worker/register")).text(), "registered\n");
    const consul = createClient({ address: agent.base });
    const [entry] = (await consul.health.service("api")).value;
    // Its first check may be ten seconds away, so register it again with a quicker one.
    await consul.registerUrl("api", url, { ID: entry?.Service.ID ?? assert.fail(), Check: { Interval: "1s" } });
    const isPassing = async () => (await consul.health.service("api", { passing: true })).value.length > 0;
    await eventually("its check passes", isPassing);
    // The first one still knows of no instance.
    const worker = start();
    const get = await worker.dispatchFetch("http://worker/a?b=1");
    assert.deepEqual([get.status, await get.text()], [200, "GET /v2/a?b=1 "]);
    const post = await worker.dispatchFetch("http://worker/a", { method: "POST", body: "text" });
    assert.deepEqual([post.status, await post.text()], [200, "POST /v2/a text"]);
  });

  test("the feature flag example follows its key, and keeps the last valid value", async () => {
    const file = join(dir, "flag.mjs");
    writeFileSync(file, await bundle("feature-flag/flag.ts"));
    const child = spawn(
      process.execPath,
      [
        "--input-type=module",
        "-e",
        `import example from ${JSON.stringify(pathToFileURL(file).href)};
         import { createServer } from "node:http";
         const server = createServer(async (request, response) => {
           const answer = await example.fetch(new Request("http://localhost" + request.url));
           response.end(await answer.text());
         }).listen(0, "127.0.0.1", () => console.log(server.address().port));`,
      ],
      { stdio: ["ignore", "pipe", "inherit"] },
    );
    children.push(child);
    const port = await new Promise<string>((resolve) =>
      child.stdout.once("data", (data) => resolve(String(data).trim())),
    );
    const ask = async (visitor = "alice"): Promise<{ checkout: string; stale: boolean; ageMs: number | null }> =>
      (await (await fetch(`http://127.0.0.1:${port}/?visitor=${visitor}`)).json()) as never;
    const set = (value: string): Promise<unknown> => agent.send("PUT", "/v1/kv/flags/new-checkout", value);
    assert.deepEqual((await ask()).checkout, "old");
    await set('{"on": true}');
    await eventually("the flag is on", async () => (await ask()).checkout === "new");
    await set('{"on": "yes"}');
    await eventually("the flag says that it cannot be read", async () => (await ask()).stale);
    assert.equal((await ask()).checkout, "new");
    await set('{"on": true, "percent": 50}');
    await eventually("half of the visitors get it", async () => {
      const answers = await Promise.all(Array.from({ length: 40 }, (_, at) => ask(`visitor-${at}`)));
      const share = answers.filter(({ checkout }) => checkout === "new").length;
      return share > 5 && share < 35;
    });
    child.kill("SIGKILL");
  });

  test("two flags of the feature flag example pick different visitors", async () => {
    const code = await bundle("feature-flag/flag.ts");
    const picks = await Promise.all(
      ["flags/first", "flags/other"].map(async (name) => {
        await agent.send("PUT", `/v1/kv/${name}`, '{"on": true, "percent": 50}');
        const file = join(dir, `${name.replace("/", "-")}.mjs`);
        writeFileSync(file, code.replace("flags/new-checkout", name));
        const script = `import example from ${JSON.stringify(pathToFileURL(file).href)};
          let picked = "";
          for (let at = 0; at < 1000; at++) {
            const answer = await example.fetch(new Request("http://localhost/?visitor=visitor-" + at));
            picked += (await answer.json()).checkout === "new" ? 1 : 0;
          }
          process.stdout.write(picked, () => process.exit());`;
        return [...(await promisify(execFile)(process.execPath, ["--input-type=module", "-e", script])).stdout];
      }),
    );
    // Independent halves put a quarter of the visitors in each of the four groups.
    const groups = Object.groupBy(picks[0]!, (first, at) => first + picks[1]![at]!);
    for (const group of ["00", "01", "10", "11"]) {
      const size = groups[group]?.length ?? 0;
      assert.ok(size > 200 && size < 300, `${size} visitors in the group ${group}`);
    }
  });

  test("the leader election example fails over to another process with a higher fencing number", async () => {
    const file = join(dir, "leader.mjs");
    writeFileSync(file, await bundle("leader-election/main.ts"));
    const start = (name: string): { child: ChildProcess; fence(): number | null } => {
      const child = spawn(process.execPath, [file, name], { stdio: ["ignore", "pipe", "inherit"] });
      children.push(child);
      let out = "";
      child.stdout?.on("data", (data: Buffer) => (out += data.toString()));
      const fence = (): number | null => {
        const found = new RegExp(`${name} leads with fencing token (\\d+)`).exec(out)?.[1];
        return found === undefined ? null : Number(found);
      };
      return { child, fence };
    };
    const copies = [start("a"), start("b")];
    const leader = await eventually("one leads", () => copies.find(({ fence }) => fence() !== null) ?? null);
    const other = copies.find((copy) => copy !== leader);
    await eventually("it works", async () =>
      (await agent.send("GET", "/v1/kv/example/work?raw")).text.endsWith(` at fence ${leader.fence()}`),
    );
    assert.equal(other?.fence(), null);
    leader.child.kill("SIGTERM");
    await eventually("the other leads", () => other?.fence() !== null);
    assert.ok((other?.fence() ?? 0) > (leader.fence() ?? Infinity));
    other?.child.kill("SIGKILL");
  });
});
