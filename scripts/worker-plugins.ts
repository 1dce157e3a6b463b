// The esbuild plugins that make the Worker smaller.
import { readFileSync } from "node:fs";
import type { Plugin } from "esbuild";
import { loadedAfter } from "./loaded-after.ts";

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

/** Modules that a Worker imports but can never call, with the names that it imports. */
const FOR_MACHINES: readonly [path: RegExp, ...names: string[]][] = [
  // A Worker has no network interfaces. An address template that asks for them fails before it gets here.
  [/address-template.interface-list\.ts$/, "InterfaceList"],
  [/address-template.interface-attributes\.ts$/, "attributeOf", "moved"],
  // An object is a server, and the only one of its datacenter.
  [/ca.client-certificate\.ts$/, "ClientCertificate"],
  [/journal.fetch-segments\.ts$/, "JournalTransfer"],
  // It has no TLS of its own, so it refuses `tls.managed`.
  [/setup.server\.ts$/, "attachServer"],
  [/setup.client-certificate\.ts$/, "keepCertificate"],
  // It has no files to serve.
  [/hono.dist.utils.mime\.js$/, "getMimeType"],
];

/** Replaces the exports of those modules with functions that throw. */
export const withoutMachineCode: Plugin = {
  name: "without-machine-code",
  setup(bundle) {
    const stub = (name: string): string => `export function ${name}() { throw new Error("A Worker has no ${name}"); }`;
    for (const [filter, ...names] of FOR_MACHINES)
      bundle.onLoad({ filter }, () => ({ contents: names.map(stub).join("") }));
  },
};

/** The text of a route's summary, as a property or as the second argument of an ACL route. */
const SUMMARY = /(\bsummary:\s+|\bacl(?:Read)?Route\(\s*[^,()]+,\s+)("[^"\\\n]*"|`[^`\\\n]*`)(?=,)/g;

/**
 * Only the generators of the documentation read the summaries of routes, so they become empty. Padding keeps the
 * source map's columns right.
 */
export const withoutSummaries: Plugin = {
  name: "without-summaries",
  setup: (bundle) =>
    bundle.onLoad({ filter: /[/\\]src[/\\](?:http|features)[/\\].*\.ts$/ }, ({ path }) => ({
      contents: readFileSync(path, "utf8").replace(SUMMARY, (_, start, text) => start + '""'.padEnd(text.length)),
      loader: "ts",
    })),
};
