// The type declarations of each released version, by their path in dist. record-types.ts writes them.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import manifest from "../../../package.json" with { type: "json" };

export type Declarations = Record<string, string>;

export const TYPED_RELEASES = ["0.8.0"];

/** False for the bundler's shared files. */
export const isEntry = (path: string): boolean => JSON.stringify(manifest.exports).includes(`"./dist/${path}"`);

export const typesFile = (version: string): URL => new URL(`${version}.types.json.br`, import.meta.url);

export const recordedTypes = (version: string): Declarations =>
  JSON.parse(brotliDecompressSync(readFileSync(typesFile(version))).toString());

export function declarationsIn(dist: string): Declarations {
  const paths = readdirSync(dist, { recursive: true, encoding: "utf8" }).filter((path) => path.endsWith(".d.ts"));
  return Object.fromEntries(paths.sort().map((path) => [path, readFileSync(join(dist, path), "utf8")]));
}
