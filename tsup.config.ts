// Builds dist/: the library entry points and the `proconsul` command. Scripts add the types and the Worker.
import type { Options } from "tsup";
import { buildCommit } from "./scripts/build-commit.ts";
import { loadedAfter } from "./scripts/loaded-after.ts";

const shared: Options = {
  format: "esm",
  platform: "node",
  // Browsers load the library too, and not all of them have `using`, which came later.
  target: "es2025",
  outDir: "dist",
  sourcemap: false,
  // Bundlers for Workers and browsers know built-in modules only by their prefix.
  removeNodeProtocol: false,
  // Less text starts sooner. Names stay, so that stack traces can be read.
  minifySyntax: true,
  minifyWhitespace: true,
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
  "unstorage-driver": "runtimes/adapters/unstorage-driver.ts",
  "better-auth": "runtimes/adapters/better-auth.ts",
  "astro-sessions": "runtimes/adapters/astro-sessions.ts",
};

/** Those that scripts/commonjs.ts builds too. */
export const commonJsEntries: string[] = ["client", "client/admin", "client/routing", "hono"];

const { cloudflare: _worker, ...sharingEntries } = libraryEntries;

/** The `proconsul` command, bundled with its dependencies. */
export const commandEntry: Record<string, string> = { cli: "runtimes/package/cli.ts" };

/** yaml's build for Node calls `require`, which fails inside an ES module bundle. */
export const commandAliases: Record<string, string> = { yaml: "./node_modules/yaml/browser/index.js" };

/** Node prints the line of an uncaught error, so lines stay short. */
export const lineLimit = 200;

function builds(): Options[] {
  const define = { PROCONSUL_COMMIT: JSON.stringify(buildCommit()) };
  const library: Options = {
    entry: sharingEntries,
    // Hono is a peer of any version, because Bun would give a dependency its own copy, whose types clash with the
    // app's. So the agent brings the router that it was tested with, and `proconsul/hono` imports the app's Hono.
    noExternal: [/^hono\/(?:router\/|utils\/mime)/],
    esbuildOptions: (options) => void Object.assign(options, { lineLimit }),
  };
  const command: Options = {
    entry: commandEntry,
    noExternal: [/./],
    // Every command needs program.ts, and starts sooner if that is one file instead of thirty.
    esbuildPlugins: [loadedAfter(["runtimes/node/cli/program.ts"], /\.ts$/)],
    esbuildOptions: (options) => void Object.assign(options, { alias: commandAliases, lineLimit }),
  };
  return [library, command].map((own) => ({ ...shared, define, ...own }));
}

export default builds;
