// Decides which command runs a test file, and on which runtimes. The answer follows from its path, its imports and
// what it declares.
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { type Needs, parseNeeds } from "./runner/needs.ts";

export const root: string = fileURLToPath(new URL("../../", import.meta.url));

/** The suites of test/run.ts: `npm test`, and `npm run test:NAME` for the others. */
export const SUITES: readonly string[] = ["quick", "programs", "safety", "slow"];

/** The built package in each of its four uses. `npm test` runs these although they start programs. */
const USES = /^test\/system\/uses\//;
const STARTS_PROGRAMS = /^(?:node:child_process|miniflare|esbuild|playwright-core)$/;
const TOUCHES_RUNTIME = /^(?:runtimes\/|node:(?:child_process|crypto|dgram|http|http2|https|net|tls|zlib)$)/;
/** Bun and Deno run these whatever they import: the runtimes, the client, the replay, the API's forms, and the codecs. */
const ON_EVERY_RUNTIME = [
  /^test\/(?:runtimes|client|sim\/replay|system\/(?:bad-input|wire-format))\b/,
  /^test\/(?:codec|dns\/message|features\/mesh\/xds\/wire|cli\/snapshot|util\/.*(?:base64|bytes|crc32c|json|tar))\b/,
];

/** All TypeScript files in test/, by their paths from the project's folder. */
export function filesOfTests(): string[] {
  return readdirSync(join(root, "test"), { recursive: true, encoding: "utf8" })
    .map((name) => `test/${name.replaceAll(sep, "/")}`)
    .filter((name) => name.endsWith(".ts"))
    .sort();
}

/** One of `SUITES`, "check" for `npm run check`, "proofs" for .ci/mesh-proofs, or null for a helper. */
export function suiteOf(file: string): string | null {
  if (file === "test/tidy.test.ts") return "check";
  if (/^test\/system\/(?:grpc|sidecars)\/[^/]+-proof\.ts$/.test(file)) return "proofs";
  if (file.endsWith(".slow.ts")) return needsOf(file).isForEveryChange ? "safety" : "slow";
  if (!file.endsWith(".test.ts")) return null;
  if (needsOf(file).repeats) return "programs";
  return startsPrograms(file) && !USES.test(file) && !needsOf(file).isFirst ? "programs" : "quick";
}

export const needsOf = (file: string): Needs => parseNeeds(file, readFileSync(resolve(root, file), "utf8"));

/** True if the file can run on Bun and Deno. */
export const isPortable = (file: string): boolean => /(?<!\.node)\.test\.ts$/.test(file);

/** True if Bun and Deno run the file for every change, and not only at night. */
export function dependsOnRuntime(file: string): boolean {
  return ON_EVERY_RUNTIME.some((paths) => paths.test(file)) || reaches(file, TOUCHES_RUNTIME);
}

export const startsPrograms = (file: string): boolean => reaches(file, STARTS_PROGRAMS);

/** True if the file, or a helper in test/ that it uses, imports such a module. */
export function reaches(file: string, wanted: RegExp): boolean {
  const found = new Set([file]);
  for (const each of found) if (each.startsWith("test/")) for (const name of importsOf(each)) found.add(name);
  return [...found].some((name) => wanted.test(name));
}

const imports = new Map<string, string[]>();

/** The packages and files that a file loads before it runs. */
export function importsOf(file: string): string[] {
  if (!imports.has(file)) {
    const found = readFileSync(resolve(root, file), "utf8").matchAll(
      /^(?:import (?!type )|export [{*][^";]* from )[^";]*"([^"]+)"/gm,
    );
    const resolved = (name: string) => (name.startsWith(".") ? join(dirname(file), name).replaceAll(sep, "/") : name);
    imports.set(
      file,
      [...found].map(([, name]) => resolved(name!)),
    );
  }
  return imports.get(file)!;
}
