// The installed package on the oldest runtimes that it promises, in `engines` and in docs/install.md.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { startAgentProcess } from "../conformance/agent-process.ts";
import { oldRuntime } from "./old-runtime.ts";
import { type BuiltPackage, runProgram, succeed } from "./built-package.ts";

const { engines } = JSON.parse(readFileSync(new URL("../../../package.json", import.meta.url), "utf8"));

const USES_CLIENT = `const { createClient } = require("proconsul/client");
require("proconsul/client/admin");
require("proconsul/client/routing");
const { kv } = createClient({ address: process.argv[2] });
kv.put("node", process.version).then(console.log);
`;

/** Declares the tests. @param built the installed package, once the tests run */
export function oldestRuntimeTests(built: () => Pick<BuiltPackage, "dir">): void {
  const cli = (): string => join(built().dir, "node_modules/proconsul/dist/cli.js");

  for (const [runtime, version] of [
    ["bun", "1.2.0"],
    ["deno", "2.8.0"],
  ] as const)
    test(`package: the agent starts on ${runtime} ${version}`, async (t) => {
      const command = [...(await oldRuntime(runtime, version)), cli()];
      const agent = await startAgentProcess(command);
      t.after(() => agent.stop());
      assert.match(await succeed([...command, "members", `-http-addr=${agent.base}`], built().dir), /^n1 .*alive/m);
    });

  test("package: the agent starts on Node 22.18, and the oldest Nodes in `engines` can require the client", async (t) => {
    const agent = await startAgentProcess([...(await oldRuntime("node", "22.18.0")), cli()]);
    t.after(() => agent.stop());
    const program = join(built().dir, "uses-client.cjs");
    writeFileSync(program, USES_CLIENT);
    for (const version of engines.node.match(/[\d.]+/g)) {
      await succeed([...(await oldRuntime("node", version)), program, agent.base], built().dir);
      assert.equal(await (await fetch(`${agent.base}/v1/kv/node?raw`)).text(), `v${version}`);
    }
  });

  test("package: on Node 20, the command names the version that it needs", async () => {
    const { code, err } = await runProgram(
      [...(await oldRuntime("node", "20.19.0")), cli(), "agent", "-h"],
      built().dir,
    );
    assert.deepEqual(
      [code, err],
      [1, "Proconsul needs Node 22.18 or later, and this is Node 20.19.0. Upgrade Node.\n"],
    );
  });
}
