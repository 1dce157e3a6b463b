// Finds the machine's Node, and the project's own copies of Bun and Deno.
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { root } from "./suites.ts";

/** On Windows, node_modules/.bin has only scripts, which need a shell. */
const ON_WINDOWS = { bun: "bun/bin/bun.exe", deno: "deno/deno.exe" };

let node = process.versions.bun || process.versions.deno ? undefined : process.execPath;

/** The path of a runtime's executable. */
export function runtimeProgram(runtime: "node" | "bun" | "deno"): string {
  if (runtime === "node")
    return (node ??= execFileSync("node", ["-p", "process.execPath"], { encoding: "utf8" }).trim());
  return join(root, "node_modules", process.platform === "win32" ? ON_WINDOWS[runtime] : `.bin/${runtime}`);
}
