// Makes the Worker's modules smaller after esbuild has written them. Each edit keeps the lines and columns of the rest,
// or changes the source map to match.
import remapping from "@jridgewell/remapping";
import { type MangleOptions, minifySync } from "oxc-minify";
import { withArrowFunctions } from "./arrow-functions.ts";
import { inSimilarOrder } from "./similar-order.ts";
import { withSharedNames } from "./worker-names.ts";

/** A module's file name, its code and its source map. */
export interface WorkerModule {
  readonly name: string;
  readonly code: string;
  readonly map: string;
}

const STATIC_IMPORT = /^(?:import|\}|import .*) (?:from )?"\.\/(.+)";$/gm;
const BARE_IMPORT = /^import "\.\/(.+)";$/gm;
const PATH = /["`]\.\/([\w-]+\.js)["`]/g;
const HASHED = /^(.+)-[A-Z\d]{8}\.js$/;
const NAMESPACE = /^var ([\w$]+) = \/\* @__PURE__ \*\/ [\w$]+\(\{\n((?:  \w+: \(\) => [\w$]+,?\n)+)\}\);$/gm;
const CHUNK = /^chunk-/;
/** A smaller module that is not a chunk only passes on the exports of one. */
const CHARS_MIN = 300;

/** Takes modules with short identifiers, but with esbuild's plain layout. */
export function shrink(modules: readonly WorkerModule[]): WorkerModule[] {
  const slotted = withoutImpliedImports(modules).map(withoutNamespaces).map(withArrows).map(withSlots);
  const named = withSharedNames(new Map(slotted.map(({ name, code }) => [name, code])), (name) => CHUNK.test(name));
  return withShortNames(slotted.map((module) => ({ ...module, code: named.get(module.name)! }))).map(finished);
}

/** esbuild lists every chunk that a module needs, even if another of its imports loads that chunk. */
function withoutImpliedImports(modules: readonly WorkerModule[]): WorkerModule[] {
  const importsOf = (code: string): string[] => Array.from(code.matchAll(STATIC_IMPORT), ([, name = ""]) => name);
  const imports = new Map(modules.map(({ name, code }) => [name, importsOf(code)]));
  return modules.map((module) => {
    const implied = new Set(imports.get(module.name)!.flatMap((name) => imports.get(name) ?? []));
    for (const name of implied) for (const next of imports.get(name) ?? []) implied.add(next);
    return { ...module, code: module.code.replaceAll(BARE_IMPORT, (line, name) => (implied.has(name) ? "" : line)) };
  });
}

/** esbuild keeps all of a module that a library exports again as a namespace, even if one member is read. */
function withoutNamespaces(module: WorkerModule): WorkerModule {
  let { code } = module;
  for (const [whole, name = "", list = ""] of module.code.matchAll(NAMESPACE)) {
    const members = new Map(Array.from(list.matchAll(/(\w+): \(\) => ([\w$]+)/g), ([, key, to = ""]) => [key, to]));
    const rest = code.replace(whole, whole.replaceAll(/.+/g, ""));
    // esbuild gives no local variable the name of a top-level one. A `+` right after it means text, as in U+FFFD.
    const use = new RegExp(`(?<![\\w$#]|[^.]\\.)${name.replaceAll("$", "\\$")}(?![\\w$+])(?:\\.(\\w+))?`, "g");
    if ([...rest.matchAll(use)].every(([, key]) => members.has(key)))
      code = rest.replaceAll(use, (read, key) => members.get(key)!.padEnd(read.length));
  }
  return { ...module, code };
}

function withArrows({ name, code, map }: WorkerModule): WorkerModule {
  const lines = withArrowFunctions(code);
  const decoded = remapping(map, () => null, { decodedMappings: true });
  const mappings = lines.map(([, from]) => decoded.mappings[from] ?? []);
  return { name, code: lines.map(([text]) => text).join("\n"), map: JSON.stringify({ ...decoded, mappings }) };
}

/**
 * Numbers replace the hashes, which do not compress. They come first, so that similar modules are listed together.
 * The entries that tests look for by name end with their number instead.
 */
function withShortNames(modules: readonly WorkerModule[]): WorkerModule[] {
  const texts = modules.map(({ code }) => code.replaceAll(/ {2,}/g, ""));
  const names = new Map<string, string>();
  for (const [at, index] of inSimilarOrder(texts).entries()) {
    const { name } = modules[index]!;
    const number = String(at).padStart(String(modules.length).length, "0");
    const [, start] = HASHED.exec(name) ?? [];
    if (start === undefined) names.set(name, name);
    else if (CHUNK.test(name)) names.set(name, `${number}.js`);
    else if (start.endsWith("-object") || texts[index]!.length < CHARS_MIN) names.set(name, `${start}-${number}.js`);
    else names.set(name, `${number}-${start}.js`);
  }
  const renamed = (path: string, name: string): string =>
    path.replace(name, names.get(name) ?? name).padEnd(path.length);
  return modules.map(({ name, code, map }) => ({
    name: names.get(name)!,
    code: code.replaceAll(PATH, renamed),
    map,
  }));
}

/** Minifies a module, but leaves the choice of names to `withSharedNames`. */
function withSlots(module: WorkerModule): WorkerModule {
  if (/\bslot_\d/.test(module.code)) throw new Error(`${module.name}: the Worker's build reserves words like slot_1`);
  // esbuild turns each top-level constant into a `var`, which oxc cannot inline.
  return minified({ ...module, code: module.code.replaceAll(/^var /gm, "let ") }, { debug: true });
}

function finished(module: WorkerModule): WorkerModule {
  const { name, code, map } = minified(module, { toplevel: false });
  return { name, code: `${code}\n//# sourceMappingURL=${name}.map\n`, map };
}

/** oxc's minifier finds 2 % more than esbuild's. Licence comments and the source map stay. */
function minified({ name, code: source, map: first }: WorkerModule, mangle: MangleOptions): WorkerModule {
  const options = { module: true, mangle, sourcemap: true, codegen: { legalComments: "eof" } } as const;
  const { code, map, errors } = minifySync(name, source, options);
  if (errors.length > 0) throw new Error(`${name}: ${errors[0]?.message}`);
  return { name, code, map: String(remapping([JSON.stringify(map), first], () => null)) };
}
