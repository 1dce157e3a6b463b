// Follows the README from its first code block to its last, in a fresh clone on a user's machine. Only ports differ.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryDir } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { startAgentProcess } from "../../support/process.ts";
import { makeRepository } from "./built-package.ts";
import { plain, root, tour } from "./console-examples.ts";
import { pinVersions } from "./readme-worker.ts";
import { userMachine } from "./user-machine.ts";
import { type Terminal, terminal } from "./wrangler.ts";

const readme = readFileSync(join(root, "README.md"), "utf8");
const [first, ...blocks] = [...readme.matchAll(/([^]*?)^(```(\w+)\n([^]*?)^```)$/gm)].map(
  ([, intro, whole, language, code]) => ({ intro, whole, language, code }),
);
const ANSWER = /<(http:\/\/localhost\S+)> then answers `(.*?)`/g;
const commandsOf = (code: string): string[] => code.replaceAll(/ *#.*/g, "").split("\n").filter(Boolean);
const anyRun = (output: string): string => plain(output).replace(/token \d+/, "token n");

test("typed in order, the README works to its end", async () => {
  assert.equal(2 * (blocks.length + 1), readme.match(/^ *```/gm)!.length, "every block is read");
  assert.deepEqual([...new Set(readme.match(/\b\d+(?:\.\d+){3}\b/g))], ["127.0.0.1"], "it calls only this machine");
  assert.ok(readme.match(ANSWER), "it says what the edge app answers");

  await using started = new AsyncDisposableStack();
  const home = started.adopt(temporaryDir(), (folder) => folder.remove()).path;
  const { asUser, handOver, type } = await userMachine(home, ["npm 12", "bun"]);
  let dir = "clone";
  await makeRepository(join(home, dir));
  await handOver();

  const [start, ...others] = commandsOf(first.code);
  assert.deepEqual(others, []);
  const agent = await startAgentProcess([...asUser, "env", "-C", join(home, dir), ...start.split(" ")], {
    group: true,
    flagsOnly: true,
    installMs: 600_000,
  });
  started.defer(() => agent.stop());
  const [workerPort] = await freePorts(1);
  const ports = { 8500: agent.ports.http, 8600: agent.ports.dns, 8787: workerPort };
  const withPorts = (text: string): string =>
    text.replaceAll(/\b8\d{3}\b/g, (port) => ports[port] ?? assert.fail(port));

  let wrangler: Terminal | undefined;
  started.defer(() => wrangler?.stop());
  async function run(command: string): Promise<void> {
    if (command.includes("wrangler dev")) {
      assert.equal(wrangler, undefined, "the last Wrangler still has the terminal");
      const line = `${asUser.map((word) => `'${word}'`).join(" ")} ${command} --port ${workerPort}`;
      wrangler = await terminal(line, join(home, dir), workerPort);
      return;
    }
    const next = join(dir, /^cd (\S+)/.exec(command)?.[1] ?? ".");
    if (command.endsWith("npm install")) pinVersions(join(home, next));
    await type(command, dir);
    dir = next;
  }

  for (const [at, { intro, whole, language, code }] of blocks.entries()) {
    if (intro.includes("stop Wrangler")) {
      await wrangler!.stop();
      wrangler = undefined;
    }
    if (language === "sh") for (const command of commandsOf(code)) await run(command);
    else if (language === "console")
      for (const { command, output } of tour(withPorts(whole)))
        assert.equal(anyRun(await type(command, dir)), anyRun(output), command);
    else {
      const file = /Save [^`]*`([^`]+)`/.exec(intro)?.[1] ?? assert.fail(`nothing says where to save:\n${code}`);
      assert.ok(blocks[at + 1]?.code.includes(file), `nothing runs ${file}`);
      writeFileSync(join(home, dir, file), withPorts(code));
    }
    for (const [, url, answer] of withPorts(intro).matchAll(ANSWER))
      assert.equal(await (await fetch(url)).text(), answer);
  }
});
