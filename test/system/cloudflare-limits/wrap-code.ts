// Adds with-limits.ts to the modules of a built Worker. This file runs in the test's process, and the others in workerd.
import { basename, join, posix } from "node:path";
import { build } from "esbuild";
import { madeOnce } from "../../support/built.ts";
import type { Limits } from "./account.ts";

type Modules = Readonly<Record<string, string>>;

/** The flag that gives the wrapper `AsyncLocalStorage`, and nothing else of Node. */
export const WRAPPER_FLAG = "nodejs_als";
/** The name of the added module. */
export const WRAPPER = "limits.js";

/** Bundles a file for workerd. */
export function moduleOf(path: string): Promise<string> {
  return madeOnce(`module-${basename(path, ".ts")}`, async () => {
    const { outputFiles } = await build({
      entryPoints: [path],
      bundle: true,
      format: "esm",
      conditions: ["workerd", "worker", "browser"],
      external: ["cloudflare:*", "node:async_hooks"],
      write: false,
    });
    return outputFiles[0]?.text ?? "";
  });
}

/** Adds `wrapper`, and makes the Worker take its sockets from there, since a built-in module cannot be changed. */
export function withWrapper(code: Modules, wrapper: string): Modules {
  const sockets = (name: string): string => JSON.stringify(`./${posix.relative(posix.dirname(name), WRAPPER)}`);
  const redirected = Object.entries(code).map(([name, text]) => [
    name,
    text.replaceAll('"cloudflare:sockets"', sockets(name)),
  ]);
  return { [WRAPPER]: wrapper, ...Object.fromEntries(redirected) };
}

/** Returns the modules of the wrapped Worker. The first is the entry. */
export async function limitedCode(code: Modules, classes: readonly string[], limits: Limits): Promise<Modules> {
  const entry = [
    `import { limitedObject, limitedWorker } from "./${WRAPPER}";`,
    `import * as worker from "./index.js";`,
    `export default limitedWorker(worker.default, ${JSON.stringify(limits)});`,
    ...classes.map((name) => `export const ${name} = limitedObject(worker.${name});`),
  ];
  const wrapper = await moduleOf(join(import.meta.dirname, "with-limits.ts"));
  return { "limited.js": entry.join("\n"), ...withWrapper(code, wrapper) };
}
