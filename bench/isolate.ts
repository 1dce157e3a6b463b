// Measures the Worker's cold start against an empty Worker: workerd's CPU time for a new isolate and a first request
// that calls no Durable Object. The rows are a clone's Worker, and what Wrangler uploads for a project from `new worker`.
//
//   npm run build && node bench/isolate.ts [--rounds 50] [--package <another checkout, built>]
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { convertV4MiniflareOptions, Miniflare } from "miniflare";
import { unstable_readConfig as readConfig } from "wrangler";
import { bundle, codeIn, type WorkerCode } from "../test/runtimes/cloudflare/local-worker.ts";
import { wranglerVariables } from "../test/system/package/wrangler.ts";
import { processorMs } from "./agent/load.ts";

const root = join(import.meta.dirname, "..");
const { values: flags } = parseArgs({
  options: { rounds: { type: "string", default: "50" }, package: { type: "string", multiple: true, default: [] } },
});
const rounds = Number(flags.rounds);

interface Upload {
  readonly modules: WorkerCode;
  readonly compatibilityFlags: readonly string[];
}

const EMPTY: WorkerCode = { "index.js": `export default { fetch: () => new Response("ok\\n") };` };
/** Loads a new isolate for each request. */
const LOADER = `import uploads from "uploads.json";
export default {
  fetch(request, { LOADER }) {
    const upload = uploads[new URL(request.url).searchParams.get("name")];
    const worker = LOADER.get(crypto.randomUUID(), () => ({ ...upload, mainModule: "index.js", compatibilityDate: "2026-04-01" }));
    return worker.getEntrypoint().fetch(new Request("http://worker/livez"));
  },
};`;

const flagsIn = (config: string): string[] => readConfig({ config }).compatibility_flags;

/** Makes a project with that checkout's own command, and lets Wrangler build it. */
function uploadOfProject(checkout: string): Upload {
  const project = mkdtempSync(join(tmpdir(), "proconsul-project-"));
  const options = { cwd: project, env: { ...process.env, ...wranglerVariables(project) }, stdio: "pipe" } as const;
  try {
    execFileSync(process.execPath, [join(checkout, "dist/cli.js"), "new", "worker", "-name=bench", "."], options);
    for (const name of ["dist", "package.json"])
      cpSync(join(checkout, name), join(project, "node_modules/proconsul", name), { recursive: true });
    execFileSync(join(root, "node_modules/.bin/wrangler"), ["deploy", "--dry-run", "--outdir=out"], options);
    return { modules: codeIn(join(project, "out")), compatibilityFlags: flagsIn(join(project, "wrangler.jsonc")) };
  } finally {
    rmSync(project, { recursive: true });
  }
}

const compatibilityFlags = flagsIn(join(root, "wrangler.toml"));
const uploads: Record<string, Upload> = {
  "an empty Worker": { modules: EMPTY, compatibilityFlags },
  "a clone": { modules: await bundle(), compatibilityFlags },
  "a project": uploadOfProject(root),
};
for (const checkout of flags.package) uploads[`a project of ${checkout}`] = uploadOfProject(resolve(checkout));

const miniflare = new Miniflare(
  convertV4MiniflareOptions({
    modules: [
      { type: "ESModule", path: "loader.js", contents: LOADER },
      { type: "ESModule", path: "uploads.json", contents: `export default ${JSON.stringify(uploads)}` },
    ],
    compatibilityDate: "2026-04-01",
    cf: false,
    workerLoaders: { LOADER: {} },
  }),
);
try {
  const { origin } = await miniflare.ready;
  const pid = Number(
    readFileSync(`/proc/${process.pid}/task/${process.pid}/children`, "utf8").trim().split(" ").at(-1),
  );
  const answer = async (name: string): Promise<void> => {
    const text = await (await fetch(`${origin}/?name=${encodeURIComponent(name)}`)).text();
    if (text !== "ok\n") throw new Error(text);
  };
  for (const name of Object.keys(uploads)) {
    await answer(name);
    const beforeMs = processorMs(pid);
    for (let round = 0; round < rounds; round++) await answer(name);
    console.log(`${name}: ${((processorMs(pid) - beforeMs) / rounds).toFixed(1)} ms of processor time`);
  }
} finally {
  await miniflare.dispose();
}
