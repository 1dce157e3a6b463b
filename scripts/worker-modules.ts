// Makes the Worker's modules smaller after esbuild has written them. Each edit keeps the lines and columns of the rest,
// so that esbuild's source maps stay right.
import remapping from "@jridgewell/remapping";
import { minifySync } from "oxc-minify";

/** A module's file name, its code and its source map. */
export interface WorkerModule {
  readonly name: string;
  readonly code: string;
  readonly map: string;
}

const STATIC_IMPORT = /^(?:import|\}|import .*) (?:from )?"\.\/(.+)";$/gm;
const BARE_IMPORT = /^import "\.\/(.+)";$/gm;
const HASH_CHARS_MIN = 2;

/** Takes modules with short identifiers, but with esbuild's plain layout. */
export function shrink(modules: readonly WorkerModule[]): WorkerModule[] {
  return withShortNames(withoutImpliedImports(modules)).map(minified);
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

/** Hashes do not compress, so each keeps only the characters that it needs to be unique. */
function withShortNames(modules: readonly WorkerModule[]): WorkerModule[] {
  const names = new Map<string, string>();
  for (const { name } of modules) {
    const [, start = "", hash] = /^(?:chunk-|(.+-))(\w{8})\.js$/.exec(name) ?? [];
    const cut = (chars: number): string => (hash === undefined ? name : `${start}${hash.slice(0, chars)}.js`);
    let chars = HASH_CHARS_MIN;
    while ([...names.values()].includes(cut(chars))) chars += 1;
    names.set(name, cut(chars));
  }
  const renamed = (path: string, name: string): string => `"./${names.get(name) ?? name}"`.padEnd(path.length);
  return modules.map(({ name, code, map }) => ({
    name: names.get(name)!,
    code: code.replaceAll(/"\.\/([\w-]+\.js)"/g, renamed),
    map,
  }));
}

/** oxc's minifier finds 2 % more than esbuild's. Licence comments and the source map stay. */
function minified({ name, code: source, map: first }: WorkerModule): WorkerModule {
  // esbuild turns each top-level constant into a `var`, which oxc cannot inline.
  const scoped = source.replaceAll(/^var /gm, "let ");
  const options = { module: true, sourcemap: true, codegen: { legalComments: "eof" } } as const;
  const { code, map, errors } = minifySync(name, scoped, options);
  if (errors.length > 0) throw new Error(`${name}: ${errors[0]?.message}`);
  const both = remapping([JSON.stringify(map), first], () => null);
  return { name, code: `${code}\n//# sourceMappingURL=${name}.map\n`, map: String(both) };
}
