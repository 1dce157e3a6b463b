// Finds the project's own copies of Node, Bun and Deno.
import { join } from "node:path";
import { root } from "./suites.ts";

/** On Windows, node_modules/.bin has only scripts, which need a shell. */
const ON_WINDOWS = { node: "node/bin/node.exe", bun: "bun/bin/bun.exe", deno: "deno/deno.exe" };

/** The path of a runtime's executable. */
export const runtimeProgram = (runtime: keyof typeof ON_WINDOWS): string =>
  join(root, "node_modules", process.platform === "win32" ? ON_WINDOWS[runtime] : `.bin/${runtime}`);
