// The esbuild plugins that make the Worker smaller.
import { readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import type { Plugin } from "esbuild";
import { loadedAfter } from "./loaded-after.ts";
import { STUBS, withoutMachineCode } from "./worker-machine-code.ts";

const root = fileURLToPath(new URL("..", import.meta.url));

/** A datacenter's object loads all of these at its start. */
const AT_START = [
  "runtimes/cloudflare/datacenter/datacenter-object.ts",
  "src/agent/serving/server-role.ts",
  "src/features/ca/server.ts",
  "src/features/history/server.ts",
];
/** The modules that only this object imports dynamically. */
const OF_OBJECT = /^src\/.*\.ts$|\/datacenter\/(?:datacenter-object|backup-archive)\.ts$/;

/** Without this there are over a hundred chunks, and the lists of imports between them cost 12 KiB. */
export const afterStart: Plugin = loadedAfter(AT_START, OF_OBJECT);

/** The text of a route's summary, as a property or as the second argument of an ACL route. */
const SUMMARY = /(\bsummary:\s+|\bacl(?:Read)?Route\(\s*[^,()]+,\s+)("[^"\\\n]*"|`[^`\\\n]*`)(?=,)/g;

/** Only the generators of the documentation read the summaries of routes. Padding keeps the source map's columns. */
const withoutSummaries = (source: string): string =>
  source.replace(SUMMARY, (_, start, text) => start + '""'.padEnd(text.length));

/**
 * `endpointsIn` takes whole modules, but reads only their constants. As lists of these, the modules need not carry the
 * names of their exports. The order stays that of the names.
 */
function withEndpointLists(path: string, source: string): string {
  if (!source.includes("endpointsIn(")) return source;
  return source.replaceAll(/^import \* as (\w+) from "(\..+)";$/gm, (line, list: string, from: string) => {
    const module = readFileSync(join(path, "..", from), "utf8");
    const isReadByName = new RegExp(`(?<![\\w/-])${list}[.[]\\w`).test(source);
    if (isReadByName || /^export (?:[{*]|const \W)/m.test(module)) return line;
    const names = Array.from(module.matchAll(/^export const (\w+)/gm), ([, name = ""]) => name).sort();
    const items = names.map((name) => `${list}Module.${name}`);
    return `import * as ${list}Module from "${from}"; const ${list} = [${items.join()}];`;
  });
}

/** Removes from our sources what a Worker never runs or shows. */
export const trimmedSources: Plugin = {
  name: "trimmed-sources",
  setup(bundle) {
    for (const [filter, contents] of STUBS) bundle.onLoad({ filter }, () => ({ contents }));
    bundle.onLoad({ filter: /\.ts$/, namespace: "file" }, ({ path }) => {
      const name = relative(root, path).replaceAll("\\", "/");
      if (!name.startsWith("src/")) return undefined;
      const source = withEndpointLists(path, withoutMachineCode(name, readFileSync(path, "utf8")));
      return { contents: /^src\/(?:http|features)\//.test(name) ? withoutSummaries(source) : source, loader: "ts" };
    });
  },
};
