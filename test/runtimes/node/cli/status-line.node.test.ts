// Under `ssh -t` or `docker exec -t`, a command's output and its status line are one stream.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import { test } from "node:test";
import { eventually } from "../../../support/eventually.ts";
import { forShell } from "../../../../src/util/shell-word.ts";
import { childEnvironment, RUNTIMES, toolCommand } from "../../../support/process.ts";

const skip = spawnSync("script", ["--version"]).status !== 0 && "script from util-linux is missing";

for (const runtime of RUNTIMES)
  test(`a slow export shows its progress only if its keys go elsewhere (${runtime})`, { skip }, async (t) => {
    const waiting: ServerResponse[] = [];
    const agent = createServer(({ url }, response) => {
      if (url!.startsWith("/v1/kv/")) waiting.push(response);
      else response.setHeader("X-Consul-Index", 1).end("{}");
    });
    await once(agent.listen(0, "127.0.0.1"), "listening");
    t.after(() => agent.close().closeAllConnections());
    const env = childEnvironment({ CONSUL_HTTP_ADDR: `127.0.0.1:${agent.address().port}`, TERM: "xterm" });
    const inTerminal = (redirect: string) => {
      const line = [...toolCommand(runtime), "kv", "export"].map(forShell).join(" ");
      const child = spawn("script", ["-qec", `exec ${line} ${redirect}`, "/dev/null"], { env });
      t.after(() => child.kill());
      const run = { shown: "", ended: once(child, "close") };
      child.stdout.on("data", (chunk) => (run.shown += chunk));
      return run;
    };

    const captured = inTerminal("");
    await eventually("its request", () => waiting.length === 1);
    const redirected = inTerminal("> /dev/null");
    await eventually("the later command's progress", () => redirected.shown.includes("waiting for the agent: 2 s"));
    for (const response of waiting)
      response.setHeader("X-Consul-Index", 1).end('[{"Key":"a","Flags":0,"Value":"Yg=="}]');
    await Promise.all([captured.ended, redirected.ended]);
    assert.deepEqual(JSON.parse(captured.shown), [{ key: "a", flags: 0, value: "Yg==" }]);
  });
