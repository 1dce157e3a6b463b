// A released version as a module and as the `proconsul` command, for tests that run it beside this one.
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { fileURLToPath, pathToFileURL } from "node:url";
import { brotliDecompressSync } from "node:zlib";
import type { Version } from "../../../scripts/releases.ts";
import type * as client from "../../../src/client/index.ts";
import type { decode, encode } from "../../../src/codec/value.ts";
import type { createAgent, OperationalError } from "../../../src/index.ts";
import type { StateStore } from "../../../src/state/store.ts";
import { sharedFolder } from "../../support/shared-folder.ts";

/** The module's exports. It has its own classes, so `instanceof OperationalError` fails across versions. */
export interface Release {
  readonly createAgent: typeof createAgent;
  readonly OperationalError: typeof OperationalError;
  readonly StateStore: typeof StateStore;
  readonly encode: typeof encode;
  readonly decode: typeof decode;
}

export type { Version };

/** 0.8.0, the release from which a rolling upgrade must work. */
export const LAST_RELEASE: Version = "5b955595";

/** The path of a release's compressed build. The first call builds it from git, for all test files. */
export function releasedFile(version: Version, ending: "mjs" | "client.mjs" | "worker.json"): string {
  const file = join(sharedFolder(), `proconsul-${version}.${ending}.br`);
  if (existsSync(file)) return file;
  // Not an import, which would take every test that loads a release as a module out of `npm test`.
  const { execFileSync } = process.getBuiltinModule("node:child_process");
  const node = "bun" in process.versions || "deno" in process.versions ? "node" : process.execPath;
  execFileSync(node, [fileURLToPath(new URL("build-release.ts", import.meta.url)), version, ending, file]);
  return file;
}

/** The file that runs the released command, on any runtime. */
export function releasedTool(version: Version = LAST_RELEASE): string {
  const compressed = readFileSync(releasedFile(version, "mjs"));
  const name = createHash("sha256").update(compressed).digest("hex").slice(0, 16);
  const dir = join(sharedFolder(), `proconsul-${version}-${name}`);
  const tool = join(dir, "cli.mjs");
  if (existsSync(tool)) return tool;
  // Create the folder atomically, because other test files may be doing the same.
  const made = mkdtempSync(`${dir}-`);
  mkdirSync(made, { recursive: true });
  writeFileSync(join(made, "module.mjs"), brotliDecompressSync(compressed));
  writeFileSync(join(made, "cli.mjs"), 'import { main } from "./module.mjs";\nawait main(process.argv.slice(2));\n');
  try {
    renameSync(made, dir);
  } catch {
    rmSync(made, { recursive: true });
  }
  return tool;
}

/** A released version as a module. */
export function loadRelease(version: Version = LAST_RELEASE): Promise<Release> {
  return import(pathToFileURL(join(dirname(releasedTool(version)), "module.mjs")).href);
}

/** Starts a released version from this version's configuration. The copy has none of this version's classes. */
export async function releasedMaker(version: Version = LAST_RELEASE): Promise<typeof createAgent> {
  const release = await loadRelease(version);
  return (options) => release.createAgent({ ...options, config: structuredClone(options.config) });
}

/** A released version of `proconsul/client`. */
export function releasedClient(version: Version = LAST_RELEASE): Promise<typeof client> {
  const code = brotliDecompressSync(readFileSync(releasedFile(version, "client.mjs")));
  return import(`data:text/javascript;base64,${code.toString("base64")}`);
}
