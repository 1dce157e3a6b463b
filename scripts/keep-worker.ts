// Builds a released version's Worker from git into one compressed file, for tests on Cloudflare's local runtime:
//
//   node scripts/keep-worker.ts 95ee2ee1 test/system/upgrades/0.2.0.worker.json.br
//
// The file holds the modules by name, as wrangler would deploy them. It must never change after the release.
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { keep } from "./released-sources.ts";

await keep(["page", "src", "runtimes", "scripts", "package.json", "tsconfig.json"], async (dir) => {
  const out = join(dir, "out");
  mkdirSync(out);
  // Use that version's own build script.
  const { buildWorker } = (await import(pathToFileURL(join(dir, "scripts/worker.ts")).href)) as {
    buildWorker(main: string, outdir: string): Promise<void>;
  };
  await buildWorker("runtimes/cloudflare/index.ts", out);
  const names = readdirSync(out).filter((name) => name.endsWith(".js"));
  const code = names.map((name) => [
    name,
    readFileSync(join(out, name), "utf8").replace(/\n\/\/# sourceMappingURL=.*/, ""),
  ]);
  return Buffer.from(JSON.stringify(Object.fromEntries(code)));
});
