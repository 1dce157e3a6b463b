// Collects the licences of other people's code in a build. They must go with every copy of it.
//
//   node scripts/licences.ts        writes dist/LICENSES.txt, for the package
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { buildPage } from "./page.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
/** The package's entry points that are bundled with their dependencies. */
const BUNDLED = ["runtimes/cli.ts", "runtimes/cloudflare/library.ts"];

const read = (...path: string[]): string =>
  readFileSync(join(root, ...path), "utf8")
    .replaceAll("\r", "")
    .trim();
const described = (folder: string): { name: string; version: string } => JSON.parse(read(folder, "package.json"));

/** The notice for a build that contains the Bun runtime. */
export const bunNotice = (): string =>
  read("packaging/bun-notice.txt").replaceAll("@VERSION@", described("node_modules/bun").version);

/**
 * Our own licence, the `notices`, and the licence of each package among a bundler's `inputs`.
 * @throws Error if a package has no licence file
 */
export function licencesOf(inputs: readonly string[], notices: readonly string[] = []): string {
  const packages = new Set(inputs.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []));
  const sections = [...packages].sort().map((folder) => {
    const { name, version } = described(folder);
    // Its package has no licence file. Our notice also covers Envoy's descriptors.
    if (name === "@bufbuild/protobuf") return read("packaging/protobuf-notice.txt");
    const files = readdirSync(join(root, folder)).filter((file) => /^(?:licen[cs]e|copying|notice)/i.test(file));
    if (files.length === 0) throw new Error(`${name} is bundled, but has no licence file`);
    return [`${name} ${version}`, ...files.map((file) => read(folder, file))].join("\n\n");
  });
  return `${[`Proconsul\n\n${read("LICENSE")}`, ...notices, ...sections].join(`\n\n${"=".repeat(80)}\n`)}\n`;
}

async function packageInputs(): Promise<string[]> {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: BUNDLED,
    outdir: "dist",
    write: false,
    metafile: true,
    bundle: true,
    splitting: true,
    platform: "node",
    format: "esm",
    external: ["cloudflare:*"],
    logLevel: "warning",
  });
  return [...(await buildPage()), ...Object.keys(metafile.inputs)];
}

if (import.meta.main) writeFileSync(join(root, "dist/LICENSES.txt"), licencesOf(await packageInputs()));
