// Builds dist/: the library entry points with their types, and the self-contained `proconsul` command.
import { readFile } from "node:fs/promises";
import type { Plugin } from "esbuild";
import type { Options } from "tsup";
import { loadedAfter } from "./scripts/loaded-after.ts";
import { sharedJson } from "./scripts/shared-json.ts";

const shared: Options = {
  format: "esm",
  platform: "node",
  target: "node22",
  outDir: "dist",
  sourcemap: false,
  minifySyntax: true,
  external: ["cloudflare:sockets"],
  // The two builds run in parallel, so the npm script does the cleaning.
  clean: false,
};

/** The entry points in package.json's `exports`. Shared code goes into chunks, so that each class exists once. */
export const libraryEntries: Record<string, string> = {
  index: "src/index.ts",
  client: "src/client/index.ts",
  "client/admin": "src/client/admin.ts",
  "storage/unstorage": "runtimes/storage/unstorage.ts",
  "storage/idb": "runtimes/storage/idb.ts",
  node: "runtimes/node/index.ts",
  bun: "runtimes/bun/index.ts",
  deno: "runtimes/deno/index.ts",
  browser: "runtimes/browser/index.ts",
  cloudflare: "runtimes/cloudflare/library.ts",
  testing: "runtimes/testing/index.ts",
  hono: "runtimes/hono/index.ts",
};

/** The `proconsul` command, bundled with its dependencies. */
export const commandEntry: Record<string, string> = { cli: "runtimes/cli.ts" };

/** yaml's build for Node calls `require`, which fails inside an ES module bundle. */
export const commandAliases: Record<string, string> = { yaml: "./node_modules/yaml/browser/index.js" };

/** Editors read the comments from the type files, so the code needs no second copy of them. */
const withoutComments: Plugin = {
  name: "without-comments",
  setup: (build) =>
    build.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const { code } = await build.esbuild.transform(await readFile(path, "utf8"), {
        loader: "ts",
        minifyWhitespace: true,
      });
      return { contents: code, loader: "js" };
    }),
};

const builds: Options[] = [
  {
    ...shared,
    entry: libraryEntries,
    esbuildPlugins: [withoutComments, sharedJson],
    // The chunks import each other thousands of times, so their names are short. Comments in them name the sources.
    esbuildOptions: (options) => void (options.chunkNames = "[hash]"),
    // The API uses `await using`. The banner supplies its types to programs whose tsconfig lacks them.
    dts: { banner: '/// <reference lib="esnext.disposable" />' },
  },
  {
    ...shared,
    entry: commandEntry,
    noExternal: [/./],
    // Every command needs program.ts, and starts sooner if that is one file instead of thirty.
    esbuildPlugins: [loadedAfter(["runtimes/node/program.ts"], /\.ts$/), sharedJson],
    dts: false,
    // The command is a second copy of the code. Its names stay, so that stack traces can be read.
    minifyWhitespace: true,
    esbuildOptions: (options) => void Object.assign(options, { alias: commandAliases, lineLimit: 200 }),
  },
];

export default builds;
