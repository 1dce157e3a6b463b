// The installed package and a clone, on runtimes that are too old.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { root } from "../../support/suites.ts";
import { type BuiltPackage, runProgram, succeed } from "./built-package.ts";
import { oldRuntime } from "./old-runtime.ts";

const TOO_OLD = [
  ["node", "20.19.0", "Node 26"],
  ["node", "22.18.0", "Node 26"],
  ["node", "24.21.0", "Node 26"],
  ["bun", "1.3.14", "Bun 1.5"],
  ["bun", "1.4.5", "Bun 1.5"],
  ["deno", "2.5.6", "Deno 2.9.10"],
  ["deno", "2.9.6", "Deno 2.9.10"],
] as const;

/** The first thing that a program does with each entry point. */
const firstUses = (runtime: string): Record<string, string> => ({
  "/client": "entry.createClient()",
  "/client/admin": "entry.createClient()",
  "/client/routing": "entry.createClient()",
  "/testing": "entry.startTestAgent()",
  "": "entry.createAgent({})",
  [`/${runtime}`]: "entry.startAgent({ dataDir: 'data' })",
});

/** Declares the tests. @param built the installed package, once the tests run */
export function oldRuntimeTests(built: () => Pick<BuiltPackage, "dir">): void {
  for (const [runtime, version, needed] of TOO_OLD)
    test(`package: on ${runtime} ${version}, the command, the library and the client say what to install`, async () => {
      const { dir } = built();
      const command = await oldRuntime(runtime, version);
      const [name] = needed.split(" ");
      const line = `Proconsul needs ${needed} or later, and this is ${name} ${version}. Upgrade ${name}.\n`;

      const cli = join(dir, "node_modules/proconsul/dist/cli.js");
      const starts = [[cli, "agent", "-h"], [cli, "kv", "-h"], [join(root, "scripts/setup.mjs")]];
      // That Node refuses a file of TypeScript. `npm run agent` runs setup.mjs first.
      if (!version.startsWith("20.")) starts.push([join(root, "agent.ts"), "version"]);
      for (const words of starts) {
        const { code, out, err } = await runProgram([...command, ...words], dir);
        assert.deepEqual([code, out, err], [1, "", line], words.join(" "));
      }

      const program = join(dir, `uses-${runtime}-${version}.mjs`);
      const uses = Object.entries(firstUses(runtime)).map(
        ([path, use]) =>
          `await import("proconsul${path}").then((entry) => ${use}).catch(({ message }) => console.log(message));`,
      );
      writeFileSync(program, uses.join("\n"));
      assert.equal(await succeed([...command, program], dir), line.repeat(uses.length));
    });
}
