// Builds the `proconsul` command as one executable for this machine's system, with Bun and the web UI inside.
//
//   node scripts/binary.ts        writes build/proconsul and build/LICENSES.txt
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildCommit } from "./build-commit.ts";
import { bunNotice, licencesOf } from "./licences.ts";
import { buildPage } from "./page.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
/** The npm package uses this file name on every system. */
const BUN = join(root, "node_modules/bun/bin/bun.exe");
/** By default, a Bun executable reads these files from the working folder. bunfig.toml can even make it run code. */
const AUTOLOADED = ["dotenv", "bunfig", "tsconfig", "package-json"];

/** The paths of an executable, and of the licences of the code in it. */
export interface Binary {
  readonly executable: string;
  readonly licences: string;
}

/** @param folder an absolute path */
export async function buildBinary(folder: string = join(root, "build")): Promise<Binary> {
  const binary = { executable: join(folder, "proconsul"), licences: join(folder, "LICENSES.txt") };
  const metafile = join(folder, "inputs.json");
  mkdirSync(folder, { recursive: true });
  const pageInputs = await buildPage();
  const flags = [
    ...AUTOLOADED.map((name) => `--no-compile-autoload-${name}`),
    // Bytecode shortens the start, and splitting keeps lazy imports lazy.
    "--bytecode",
    "--splitting",
    "--format=esm",
    "--sourcemap",
    `--define=PROCONSUL_COMMIT=${JSON.stringify(buildCommit())}`,
    `--metafile=${metafile}`,
    `--outfile=${binary.executable}`,
  ];
  execFileSync(BUN, ["build", "--compile", ...flags, "runtimes/cli.ts"], {
    cwd: root,
    stdio: ["ignore", "ignore", "inherit"],
  });
  const { inputs } = JSON.parse(readFileSync(metafile, "utf8")) as { inputs: object };
  rmSync(metafile);
  // The executable has its own copy of the source maps.
  for (const name of readdirSync(folder)) if (name.endsWith(".map")) rmSync(join(folder, name));
  writeFileSync(binary.licences, licencesOf([...pageInputs, ...Object.keys(inputs)], [bunNotice()]));
  return binary;
}

if (import.meta.main) console.log((await buildBinary()).executable);
