// Agents and commands whose output nobody takes any more, as after `| head -1`.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { eventually, temporaryDir } from "../../../support/eventually.ts";
import { childEnvironment, RUNTIMES, startAgentProcess, toolCommand } from "../../../support/process.ts";

const KEYS = 30;
const skip = process.platform !== "linux" && "it needs Linux's /dev/full";

for (const runtime of RUNTIMES)
  test(`output that nobody takes (${runtime})`, { skip }, async (t) => {
    const { path, remove } = temporaryDir();
    t.after(remove);
    execFileSync("mkfifo", [`${path}/pipe`]);
    // Descriptor 4 is a pipe whose reader has gone.
    const tool = (redirect: string) => [
      "sh",
      "-c",
      `exec 3<>"$0" 4>"$0" 3<&-; exec "$@" ${redirect}`,
      `${path}/pipe`,
      ...toolCommand(runtime),
    ];
    const agent = await startAgentProcess(tool(">&4 2>&4"));
    t.after(() => agent.stop());
    const get = async (route: string) => (await fetch(`${agent.base}/v1/${route}`)).text();
    const register = (Name: string) =>
      fetch(`${agent.base}/v1/agent/service/register`, { method: "PUT", body: JSON.stringify({ Name }) });
    const run = async (redirect: string, ...words: string[]) => {
      const env = childEnvironment({ CONSUL_HTTP_ADDR: agent.base });
      const child = spawn("sh", [...tool(redirect).slice(1), ...words], { env, stdio: ["ignore", "ignore", "pipe"] });
      t.after(() => child.kill("SIGKILL"));
      let err = "";
      child.stderr.on("data", (chunk) => (err += chunk));
      const [code] = await once(child, "close");
      return { code, err };
    };
    const importAll = async (redirect: string, prefix: string) => {
      const entries = Array.from({ length: KEYS }, (_, at) => ({ key: `${prefix}/${at}`, value: "" }));
      const ended = await run(redirect, "kv", "import", JSON.stringify(entries));
      assert.equal(JSON.parse(await get(`kv/${prefix}/?keys`)).length, KEYS);
      return ended;
    };

    await t.test("the agent goes on", async () => {
      await register("web");
      await eventually("the service", async () => (await get("catalog/services")).includes("web"));
    });
    await t.test("an import finishes", async () => assert.deepEqual(await importAll(">&4", "a"), { code: 0, err: "" }));
    await t.test("on a full disk, an import finishes and reports its lost output", async () => {
      const { code, err } = await importAll(">/dev/full", "b");
      assert.equal(code, 1);
      assert.match(err, /^The command has run, but its output is incomplete: .*\n$/);
    });
    await t.test("a lock is released, and the failure of its child is not hidden", async () => {
      assert.equal((await run(">&4 2>&4", "lock", "-verbose", "-child-exit-code", "job", "false")).code, 2);
      assert.deepEqual(JSON.parse(await get("session/list")), []);
    });
    await t.test("commands that only stream end quietly", async () => {
      assert.deepEqual(await run(">&4", "kv", "export"), { code: 0, err: "" });
      let ended: unknown;
      void run(">&4", "monitor", "-log-level=debug").then((result) => (ended = result));
      await eventually("the end of monitor", async () => (await register("web")).ok && ended);
      assert.deepEqual(ended, { code: 0, err: "" });
    });
  });
