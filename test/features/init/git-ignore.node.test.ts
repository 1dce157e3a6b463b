// What `git add -A` takes after secrets and data were made inside a repository.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";
import { eventually, HUNG_MS, temporaryDir } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import { childEnvironment, toolCommand } from "../../support/process.ts";

function repository(t: TestContext, files: Record<string, string>) {
  const { path: cwd, remove } = temporaryDir();
  t.after(remove);
  const env = childEnvironment({});
  const run = ([program, ...words]: readonly string[]): string =>
    execFileSync(program!, words, { cwd, env, encoding: "utf8", stdio: "pipe" });
  run(["git", "init", "-q"]);
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    writeFileSync(join(cwd, name), text);
  }
  return {
    cwd,
    env,
    type: (...words: string[]) => run([...toolCommand("node"), ...words]),
    /** Git is offered the user's files, unchanged, and nothing else. */
    assertClean(): void {
      const offered = run("git ls-files -z --others --exclude-standard".split(" ")).split("\0").filter(Boolean);
      assert.deepEqual(offered.sort(), Object.keys(files).sort());
      for (const [name, text] of Object.entries(files)) assert.equal(readFileSync(join(cwd, name), "utf8"), text);
    },
  };
}

test("git ignores the files of `secrets create` and a CA's key, and none of the user's", (t) => {
  const { type, assertClean, cwd } = repository(t, {
    ".gitignore": "dist\n",
    "shared/notes.txt": "mine",
    "a [b]/.gitignore": "*.log",
    "consul-agent-ca.pem.txt": "mine",
  });
  for (const folder of ["secrets", "shared", "a [b]", "."]) type("secrets", "create", folder);
  assert.ok(existsSync(join(cwd, "a [b]/server.env")));
  assertClean();
  type("tls", "ca", "create");
  const ignored = execFileSync("git", ["check-ignore", "consul-agent-ca-key.pem", "consul-agent-ca.pem"], { cwd });
  assert.equal(String(ignored), "consul-agent-ca-key.pem\n");
});

const DIRECTORIES: Record<string, Record<string, string>> = {
  "of its own": {},
  "with the user's files": {},
  "with a .gitignore": { "data/.gitignore": "" },
};

for (const [kind, files] of Object.entries(DIRECTORIES))
  test(`git ignores a secured server's data in a directory ${kind}`, { timeout: HUNG_MS }, async (t) => {
    const { type, assertClean, cwd, env } = repository(t, files);
    const [http, server, serf] = await freePorts(3);
    const words = `agent -data-dir=data -bind=127.0.0.1 -http-port=${http} -server-port=${server} -serf-lan-port=${serf}`;
    const off = "-https-port=-1 -dns-port=-1 -grpc-port=-1 -grpc-tls-port=-1 -serf-wan-port=-1";
    const settings = temporaryDir();
    t.after(settings.remove);
    const own = `-config-dir=${settings.path}`;
    type("init", "-data-dir=data", "-bind=127.0.0.1", own);
    assertClean();
    if (kind.includes("user's files")) {
      // As 0.8.0 has left it. `init` takes no directory that has other files.
      rmSync(join(cwd, "data/.gitignore"));
      writeFileSync(join(cwd, "data/notes.txt"), (files["data/notes.txt"] = "mine"));
    }
    const [program, ...tool] = toolCommand("node");
    const agent = spawn(program!, [...tool, ...`${words} ${off}`.split(" "), own], { cwd, env });
    let log = "";
    for (const stream of [agent.stdout, agent.stderr]) stream.on("data", (chunk) => (log += chunk));
    t.after(() => void agent.kill("SIGKILL"));
    await eventually(
      () => log,
      async () => (
        assert.equal(agent.exitCode, null, log),
        (await fetch(`http://127.0.0.1:${http}/v1/status/ready`).catch(() => null))?.ok
      ),
    );
    assertClean();
    agent.kill("SIGTERM");
    await once(agent, "close");
    assertClean();
  });
