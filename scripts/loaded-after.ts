// esbuild makes a chunk for each set of dynamic imports that share code, even if that code is always loaded already.
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import type { Plugin } from "esbuild";

const root = fileURLToPath(new URL("..", import.meta.url));

/**
 * Keeps the code of `first` in one chunk, by making each later module seem to import it.
 * @param first paths from the root
 * @param later matches the paths of modules that are imported dynamically once `first` is loaded. They have no default.
 */
export const loadedAfter = (first: readonly string[], later: RegExp): Plugin => ({
  name: "loaded-after",
  setup(bundle) {
    bundle.initialOptions.logOverride = { ...bundle.initialOptions.logOverride, "ignored-bare-import": "silent" };
    bundle.onResolve({ filter: /^\./ }, ({ kind, resolveDir, path: written }) => {
      const path = relative(root, join(resolveDir, written)).replaceAll("\\", "/");
      return kind === "dynamic-import" && later.test(path) ? { path, namespace: "loaded-after" } : undefined;
    });
    bundle.onLoad({ filter: /./, namespace: "loaded-after" }, ({ path }) => ({
      resolveDir: root,
      contents: `${first.map((each) => `import "./${each}";`).join("")} export * from "./${path}";`,
    }));
  },
});
