// Keeps the Worker's modules few and their imports short. esbuild makes a chunk for each set of dynamic imports that
// share code, which would be over a hundred, and the lists of imports between them would cost 14 KiB.
import { join, relative } from "node:path";
import type { Plugin } from "esbuild";

const root = join(import.meta.dirname, "..");

/** A datacenter's object loads all of these at its start. */
const AT_START = [
  "runtimes/cloudflare/datacenter/datacenter-object.ts",
  "src/agent/serving/server-role.ts",
  "src/features/ca/server.ts",
  "src/features/history/server.ts",
];
/** The modules that only this object imports dynamically. */
const OF_OBJECT = /^src\/.*\.ts$|\/datacenter\/(?:datacenter-object|archive)\.ts$/;

/** Tells esbuild that these modules are loaded after `AT_START`, whose code can therefore stay in one chunk. */
export const afterStart: Plugin = {
  name: "after-start",
  setup(bundle) {
    bundle.onResolve({ filter: /^\./ }, ({ kind, resolveDir, path: written }) => {
      const path = relative(root, join(resolveDir, written)).replaceAll("\\", "/");
      return kind === "dynamic-import" && OF_OBJECT.test(path) ? { path, namespace: "after-start" } : undefined;
    });
    bundle.onLoad({ filter: /./, namespace: "after-start" }, ({ path }) => ({
      resolveDir: root,
      contents: `${AT_START.map((each) => `import "./${each}";`).join("")} export * from "./${path}";`,
    }));
  },
};
