// Builds dist/: the library entry points with their types, and the `proconsul` command.
import { basename } from "node:path";
import type { Plugin } from "esbuild";
import type { Options } from "tsup";
import { writeDeclarations } from "./scripts/declarations.ts";
import { loadedAfter } from "./scripts/loaded-after.ts";
import { sharedJson } from "./scripts/shared-json.ts";

const shared: Options = {
  format: "esm",
  platform: "node",
  target: "node22",
  outDir: "dist",
  sourcemap: false,
  // The package holds the code three times: as library, as command and as Worker.
  minifySyntax: true,
  minifyWhitespace: true,
  external: ["cloudflare:sockets"],
  // The two builds run in parallel, so the npm script does the cleaning.
  clean: false,
};

/** The entry points in package.json's `exports`. Shared code goes into chunks, so that each class exists once. */
export const libraryEntries: Record<string, string> = {
  index: "src/index.ts",
  client: "src/client/index.ts",
  "client/admin": "src/client/admin.ts",
  "client/routing": "src/client/routing/index.ts",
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

/** scripts/finish-dist.ts builds the Worker. */
const { cloudflare: _worker, ...sharingEntries } = libraryEntries;

/** The `proconsul` command, bundled with its dependencies. */
export const commandEntry: Record<string, string> = { cli: "runtimes/cli.ts" };

/** yaml's build for Node calls `require`, which fails inside an ES module bundle. */
export const commandAliases: Record<string, string> = { yaml: "./node_modules/yaml/browser/index.js" };

/** Large modules that import nothing. The command and the Worker use the library's files, so each is stored once. */
const dataEntries: Record<string, string> = {
  "page-built": "src/features/page/page-built.js",
  "openapi-data": "src/http/openapi.json",
  "envoy-descriptors": "src/features/mesh/xds/wire/descriptors.ts",
};

/** Leaves `dataEntries` out of a build. @param dist the path from that build's folder to dist/. */
export const libraryData = (dist: string): Plugin => ({
  name: "library-data",
  setup(bundle) {
    for (const [name, source] of Object.entries(dataEntries)) {
      const path = `${dist}/${name}.js`;
      const contents = `export ${source.endsWith(".json") ? "{ default }" : "*"} from "${path}";`;
      bundle.onLoad({ filter: new RegExp(`${source.replaceAll("/", ".")}$`) }, () => ({ contents }));
      bundle.onResolve({ filter: new RegExp(`^${path}$`) }, ({ importer }) =>
        importer.endsWith(basename(source)) ? { path, external: true } : undefined,
      );
    }
  },
});

const builds = async (): Promise<Options[]> => [
  {
    ...shared,
    entry: { ...sharingEntries, ...dataEntries },
    esbuildPlugins: [sharedJson],
    // The chunks import each other thousands of times, so their names are short.
    esbuildOptions: (options) => void Object.assign(options, { chunkNames: "[hash]" }),
    // The API uses `await using`. The banner supplies its types to programs whose tsconfig lacks them.
    dts: { entry: await writeDeclarations(libraryEntries), banner: '/// <reference lib="esnext.disposable" />' },
  },
  {
    ...shared,
    entry: commandEntry,
    noExternal: [/./],
    // Every command needs program.ts, and starts sooner if that is one file instead of thirty.
    esbuildPlugins: [loadedAfter(["runtimes/node/program.ts"], /\.ts$/), libraryData(".")],
    dts: false,
    esbuildOptions: (options) => void Object.assign(options, { alias: commandAliases }),
  },
];

export default builds;
