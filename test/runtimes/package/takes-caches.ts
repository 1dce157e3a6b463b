// Whether a runtime can reuse a script's compiled code. Deno 2.9.11 cannot, and must then store none.
import { execFileSync } from "node:child_process";
import { runtimeCommand } from "../../support/process.ts";

const PROBE = `const { Script } = process.getBuiltinModule("node:vm");
const cachedData = new Script("1").createCachedData();
console.log(String(new Script("1", { filename: "again", cachedData }).cachedDataRejected));`;

export const takesCaches = (runtime: "node" | "bun" | "deno"): boolean =>
  runtime !== "deno" ||
  execFileSync(runtimeCommand(runtime)[0]!, ["eval", PROBE], { encoding: "utf8" }).trim() === "false";
