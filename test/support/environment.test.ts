// The output of programs that tests start must not depend on the user's environment. terminal.node.test.ts runs this
// file again in a terminal, with disruptive variables set.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import "./environment.ts";
import { runtimeProgram } from "./runtime-program.ts";

const node = runtimeProgram("node");

test("programs started by tests inherit no colour, agent or proxy settings", () => {
  const program = `console.log(8500, true, Object.keys(process.env).filter((name) => /^CONSUL_|_PROXY$|^npm_config_json/i.test(name)))`;
  const out = execFileSync(node, ["-e", program], { encoding: "utf8" });
  assert.equal(out, "8500 true []\n");
});
