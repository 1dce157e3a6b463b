// The next steps that commands print when their variables are those of Windows.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { temporaryDir } from "../support/eventually.ts";
import { childEnvironment, RUNTIMES, toolCommand } from "../support/process.ts";

for (const runtime of RUNTIMES)
  test(`init and new worker print their next steps for cmd and PowerShell (${runtime})`, async (t) => {
    const { path, remove } = temporaryDir();
    t.after(remove);
    const [program, ...tool] = toolCommand(runtime);
    const options = { cwd: path, env: childEnvironment({ OS: "Windows_NT", MSYSTEM: "" }) };
    const run = async (...words: string[]) =>
      (await promisify(execFile)(program!, [...tool, ...words], options)).stdout;
    const steps = await run("init", "-node=n", "-advertise=127.0.0.1", "-data-dir=data", "-config-dir=my etc");
    assert.match(steps, /^ {2}proconsul agent -config-dir ".*my etc"$/m);
    assert.match(steps, /In PowerShell: \$env:CONSUL_HTTP_TOKEN_FILE = ".*\n {2}In cmd: set CONSUL_HTTP_TOKEN_FILE=/);
    assert.match(await run("new", "worker", "my dc", "-package=https://site.example/a.tgz"), /^ {2}cd "my dc"$/m);
  });
