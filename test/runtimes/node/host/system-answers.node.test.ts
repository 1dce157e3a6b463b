// An agent on a system that refuses questions, as Deno for Windows does about a console.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { eventually, temporaryDir } from "../../../support/eventually.ts";
import { RUNTIMES, startAgentProcess, toolCommand } from "../../../support/process.ts";

const REFUSING = `
const [fs, os] = [require("node:fs"), require("node:os")];
const refuse = () => { throw Object.assign(new Error("refused"), { code: "EISDIR" }); };
const { fstatSync } = fs;
fs.fstatSync = (descriptor, ...rest) => (descriptor === 1 ? refuse() : fstatSync(descriptor, ...rest));
for (const name of ["networkInterfaces", "cpus", "uptime", "loadavg", "freemem", "totalmem", "release"]) os[name] = refuse;
require("node:module").syncBuiltinESMExports();
`;

for (const runtime of RUNTIMES)
  test(`an agent starts, logs and describes a system that refuses its questions (${runtime})`, async (t) => {
    const { path, remove } = temporaryDir();
    t.after(remove);
    writeFileSync(`${path}/refusing.cjs`, REFUSING);
    const agent = await startAgentProcess(toolCommand(runtime).toSpliced(-1, 0, "--require", `${path}/refusing.cjs`));
    t.after(() => agent.stop());
    await eventually("the log", () => agent.log().includes("[INFO]"));
    const { Host } = (await (await fetch(`${agent.base}/v1/agent/host`)).json()) as { Host: { uptime: number } };
    assert.equal(Host.uptime, 0);
  });
