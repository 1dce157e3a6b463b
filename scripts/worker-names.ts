// Names the top-level variables of the Worker's modules. A minifier names each module alone, so each import and export
// pairs two unrelated names, and those lists do not compress. Here a variable keeps its name from module to module.
import { minifySync } from "oxc-minify";

/** In the order in which oxc gives them to local variables. */
const LETTERS = [..."etnriaoscludfpmhg_vybxSCwTEDOkAjMNPFILRzBVHUWGKqJYXZQ$"];
/** The letters that stay free for local variables. */
const LOCALS = 15;
/** With fewer uses, an import or export gains less from a one-letter name than its `as` costs. */
const USES_MIN = 12;

/** The first letters, which are common in the rest of the code too. */
const COMMON = 22;
/** Common letters compress best, so they come first. Only a huge module reaches the names with three letters. */
const NAMES = [LETTERS.slice(0, COMMON), LETTERS.slice(COMMON), LETTERS.map((letter) => `$${letter}`)]
  .flatMap((starts) => [...LETTERS, ..."0123456789"].flatMap((end) => starts.map((start) => start + end)))
  .filter((name) => !/^(?:as|do|if|in|of)$/.test(name));

const SLOT = /\bslot_\d+\b/g;
/** Only at the ends of a module, because the web page's scripts are strings with such lists too. */
const IMPORT = /(?<=^(?:(?:im|ex)port[^;]*;)*)import\{([^}]*)\}from"\.\/([^"]+)"/g;
const EXPORT_FROM = /(?<=^(?:(?:im|ex)port[^;]*;)*)export\{([^}]*)\}from"\.\/([\w-]+\.js)"/g;
const EXPORT = /export\{([^}]*)\}(?=;?\s*(?:$|\/[/*]))/;

const pairsIn = (list = ""): [string, string][] =>
  Array.from(list.matchAll(/([\w$]+) as ([\w$]+)/g), ([, first = "", second = ""]) => [first, second]);
const listOf = (pairs: [string, string][]): string =>
  pairs
    .sort(([a], [b]) => NAMES.indexOf(a) - NAMES.indexOf(b))
    .map((pair) => pair.join(" as "))
    .join();

/** Counts the uses of each top-level variable. Local variables share their slots, so those are renamed first. */
function usesIn(code: string): Map<string, number> {
  const bare = minifySync("uses.js", code, { module: true, compress: false, mangle: { toplevel: false } }).code;
  const uses = new Map<string, number>();
  for (const [slot] of bare.matchAll(SLOT)) uses.set(slot, (uses.get(slot) ?? 0) + 1);
  return uses;
}

/**
 * Takes modules by file name, with the variables `slot_0`, `slot_1` and so on that oxc's debug mode writes. Padding
 * keeps the source map's columns. @param isChunk says whether only these modules import a file, so that its exports may change
 */
export function withSharedNames(
  modules: ReadonlyMap<string, string>,
  isChunk: (file: string) => boolean,
): Map<string, string> {
  const results = new Map<string, string>();
  const renamedExports = new Map<string, string>();
  let nextExport = 0;

  function nameIn(file: string, exported: string): string {
    rename(file);
    return renamedExports.get(`${file} ${exported}`) ?? exported;
  }

  function rename(file: string): void {
    if (results.has(file)) return;
    const code = modules.get(file)!;
    const imported = new Map<string, string>();
    for (const [, list, from = ""] of code.matchAll(IMPORT))
      for (const [name, slot] of pairsIn(list)) imported.set(slot, nameIn(from, name));
    const exported = isChunk(file) ? pairsIn(EXPORT.exec(code)?.[1]) : [];
    const isExported = new Set(exported.map(([slot]) => slot));
    const names = new Map<string, string>();
    const taken = new Set<string>();
    const give = (slot: string, name: string): void => {
      if (!names.has(slot) && !taken.has(name)) taken.add(names.set(slot, name).get(slot)!);
    };
    const uses = usesIn(code);
    [...uses]
      .filter(([slot, count]) => count >= USES_MIN || !(imported.has(slot) || isExported.has(slot)))
      .sort(([, a], [, b]) => b - a)
      .slice(0, LETTERS.length - LOCALS)
      .forEach(([slot], at) => give(slot, LETTERS[LOCALS + at]!));
    for (const [slot, name] of imported) if (name.length > 1) give(slot, name);
    // The exports of all chunks differ, so that no importer has to rename them.
    for (const slot of uses.keys()) while (isExported.has(slot) && !names.has(slot)) give(slot, NAMES[nextExport++]!);
    let next = 0;
    for (const slot of [...uses.keys(), ...(code.match(SLOT) ?? [])])
      while (!names.has(slot)) give(slot, NAMES[next++]!);

    for (const [slot, name] of exported) renamedExports.set(`${file} ${name}`, names.get(slot)!);
    const exports = listOf(exported.map(([slot]) => [names.get(slot)!, names.get(slot)!]));
    const importsOf = (list: string): string =>
      listOf(pairsIn(list).map(([, slot]) => [imported.get(slot)!, names.get(slot)!]));
    const renamed = code
      .replaceAll(IMPORT, (all, list, from) => `import{${importsOf(list)}}from"./${from}"`.padEnd(all.length))
      .replaceAll(EXPORT_FROM, (_, list: string, from: string) => {
        const items = list.split(",").map((item) => item.split(" as "));
        const pairs = items.map(([name = "", alias = name]): [string, string] => [nameIn(from, name), alias]);
        return `export{${listOf(pairs)}}from"./${from}"`;
      })
      .replace(EXPORT, (all) => (isChunk(file) ? `export{${exports}}`.padEnd(all.length) : all))
      .replaceAll(SLOT, (slot) => names.get(slot)!.padEnd(slot.length));
    results.set(file, renamed);
  }

  for (const file of modules.keys()) rename(file);
  return results;
}
