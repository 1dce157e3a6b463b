// Cuts the parts of two libraries that the Worker does not need, and that tree shaking cannot see. Each list is true of
// one text of its library, so any other text stays whole. test/runtimes/cloudflare/libraries.node.test.ts compares
// the results with the originals.
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Plugin } from "esbuild";
import { RE2JS } from "re2js";
import { SEARCHED_END } from "../runtimes/cloudflare/unicode-ranges.ts";

const UNICODE_RANGES = fileURLToPath(new URL("../runtimes/cloudflare/unicode-ranges.ts", import.meta.url));
/** Shorter tables stay. They cost little, and include the new scripts that an older engine does not know. */
const TABLE_CHARS_MIN = 120;

/** The methods of re2js that `Pattern` in src/filter/regex.ts cannot reach. It passes strings, never bytes. */
const UNUSED_OF_RE2: Record<string, string> = {
  RE2JS: "quote quoteReplacement translateRegExp matches initTest testExact exec split matchAll equals",
  RE2: "initTest compilePOSIX matchWithGroup matchUTF8 replace\\w+ pad allMatches find\\w*",
  Matcher: "quoteReplacement getNamedGroups matches lookingAt append\\w+ replace\\w* matchArray namedGroupsObject",
  MatcherInput: "utf8",
  MachineInput: "fromUTF8",
  Machine: "matchSet",
  AhoCorasick: "searchUTF8",
  Utils: "escapeRune quoteMeta utf8ByteArrayToString",
  Unicode: "isPrint",
  UnicodeTables: "get Print",
  // These print a pattern's inner forms, for debugging.
  Inst: "escapeRunes toString",
  Regexp: "quoteIfHyphen toString appendTo",
  Prog: "toString",
  CharClass: "charClassToString toString",
};

function trimRe2(text: string): string {
  for (const [name, methods] of Object.entries(UNUSED_OF_RE2)) text = withoutMethods(text, name, methods);
  text = replaced(text, /^var MachineUTF8Input = [^]*?^};$/m, "");
  // These two engines are only faster ways to the same results. The DFA and the NFA take their patterns.
  text = replaced(text, /^\/\/ src\/(?:OnePass|Backtracker)\.js$[^]*?(?=^\/\/ src\/)/gm, "");
  text = replaced(text, /^\t+(?:this\.onepass = |if .* return (?:OnePass|Backtracker)\.execute\().*$/gm, "");
  text = replaced(text, /static CATEGORIES = [^]*?^\t}\);/m, (tables) => derived(tables, ""));
  text = replaced(text, /static SCRIPTS = [^]*?^\t}\);/m, (tables) => derived(tables, "Script="));
  return `${text}import { unicodeRanges } from ${JSON.stringify(UNICODE_RANGES)};`;
}

/** Replaces the long tables by calls. The engine has no name for the script `Unknown`, so that table is a union. */
function derived(tables: string, prefix: string): string {
  return tables.replaceAll(/(\w+): \(\) => new UnicodeRangeTable\((.*)\)/g, (all, name: string, data: string) => {
    if (data.length < TABLE_CHARS_MIN) return all;
    const set = name === "Unknown" ? "[\\p{Cn}\\p{Co}\\p{Cs}]" : `\\p{${prefix}${name}}`;
    const ranges = `[...unicodeRanges(${JSON.stringify(set)}), ${highRanges(name).join()}]`;
    return `${name}: () => new UnicodeRangeTable(${ranges}, true)`;
  });
}

/** The library's own ranges in the planes that `unicodeRanges` does not search. */
function highRanges(name: string): number[] {
  const ends = [...RE2JS.compile(`\\p{${name}}`).re2().prog.inst[1]!.runes] as number[];
  return ends.filter((_, at) => ends[at | 1]! >= SEARCHED_END).map((point) => Math.max(point, SEARCHED_END));
}

function trimAsn1(text: string): string {
  // @peculiar/asn1-schema never asks for the strict mode, nor for these exports.
  text = replaced(text, /[\w.?]+\.encodingRules ([!=])== "DER"/g, (_, sign) => String(sign === "!"));
  text = replaced(text, / (?:der|fromDER|verifySchema|RawData)\b,?(?=.* };$)/gm, "");
  text = withoutMethods(text, "Integer", "convertToDER convertFromDER");
  text = replaced(text, /^(\t+)(?:toJSON|isEqual)\(\w*\) {$[^]*?^\1}$/gm, "");
  // A second encoder gives the same bytes sooner if a single value has 16 KiB. No certificate's has.
  text = replaced(text, /if \(shouldUseBuiltinEncoder\(this\)\)/, "if (false)");
  text = replaced(text, /^registerBuiltinEncoder\([^]*?^}\);$/m, "");
  return replaced(text, /^const (?:original\w+|intrinsic\w+|ORIGINAL_\w+_(?:TO_BER|WRITE|FINAL)) = .*;$/gm, "");
}

/** Removes the methods of a class whose names match one of the patterns, which spaces separate. */
function withoutMethods(text: string, name: string, methods: string): string {
  return replaced(text, new RegExp(`^var ${name} = class\\b[^]*?^};$`, "m"), (body) => {
    for (const method of methods.split(/(?<!^get) /))
      body = replaced(body, new RegExp(`^\\t(?:static )?\\*?${method}\\(.*{$[^]*?^\\t}$`, "gm"), "");
    return body;
  });
}

/** Like `replace`. @throws Error if nothing matches. */
function replaced(text: string, pattern: RegExp, by: string | ((...groups: string[]) => string)): string {
  if (text.search(pattern) < 0) throw new Error(`nothing matches ${pattern}`);
  return text.replace(pattern, typeof by === "string" ? () => by : by);
}

/** For each library, the start of the SHA-256 of the text that the cuts were checked against. */
const LIBRARIES: readonly [name: string, hash: string, trim: (text: string) => string][] = [
  ["re2js", "364ae3d3d6bee052", trimRe2],
  ["asn1js", "73037bcfa33e8e69", trimAsn1],
];

/** Applies the cuts. */
export const trimmedLibraries: Plugin = {
  name: "trimmed-libraries",
  setup(bundle) {
    for (const [name, hash, trim] of LIBRARIES)
      bundle.onLoad({ filter: new RegExp(`[/\\\\]${name}.build.index\\.js$`) }, ({ path }) => {
        const text = readFileSync(path, "utf8");
        const found = createHash("sha256").update(text).digest("hex").slice(0, hash.length);
        if (found === hash) return { contents: trim(text) };
        const advice = `To upgrade it, check the cuts in scripts/worker-libraries.ts and set its hash to ${found}`;
        const warning = `${name} is not the version in package-lock.json, so the Worker is a little larger. ${advice}`;
        return { contents: text, warnings: [{ text: warning }] };
      });
  },
};
