// Runner: own process
// Real probes of healthy services, in a process that stalls for longer than their timeout.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { probeDocker } from "../../../../runtimes/node/checks/docker-probe.ts";
import { runProgram } from "../../../../runtimes/node/checks/run-program.ts";
import type { CheckSpec } from "../../../../src/check/spec.ts";
import { noTiming } from "../../../support/check-timing.ts";

const timeoutMs = 2000;

/** Stalls at the end of a turn, so that timers come next. */
async function stalled<T>(start: () => Promise<T>): Promise<T> {
  await new Promise((resolve) => setImmediate(resolve));
  const result = start();
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, timeoutMs + 100);
  return result;
}

test("a script that ends while the agent is stalled has not timed out", async () => {
  const ended = await stalled(() => runProgram(["sh", "-c", "exit 0"], { timeoutMs, outputBytes: 16 }));
  assert.deepEqual([ended.exitCode, ended.timedOut], [0, false]);
});

test("a Docker check passes although the agent stalls before it has sent anything", async () => {
  const engine = createServer(({ url }, reply) => reply.end(url!.endsWith("start") ? "" : '{"Id":"e1","ExitCode":0}'));
  await once(engine.listen(0, "127.0.0.1"), "listening");
  process.env["DOCKER_HOST"] = `tcp://127.0.0.1:${(engine.address() as AddressInfo).port}`;
  const spec = { ...noTiming, kind: "docker", container: "web", args: ["true"], timeoutMs } as CheckSpec & {
    kind: "docker";
  };
  try {
    assert.deepEqual(await stalled(() => probeDocker(spec, new AbortController().signal)), {
      status: "passing",
      output: "",
    });
  } finally {
    engine.close();
  }
});
