// Whether a runtime can reuse a script's compiled code. Deno 2.9.10 cannot, and must then store none.
import { execFileSync } from "node:child_process";
import { runtimeCommand } from "../../system/conformance/agent-process.ts";

export const takesCaches = (runtime: "node" | "bun" | "deno"): boolean =>
  runtime !== "deno" || !execFileSync(runtimeCommand(runtime)[0]!, ["-v"], { encoding: "utf8" }).includes(" 2.9.10");
