// An app may load several copies of the client, as when a dependency brings its own.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { WAIT_MS_MAX } from "../support/eventually.ts";
import {
  type AgentProcess,
  runtimeCommand,
  type RuntimeName,
  RUNTIMES,
  startAgent,
  temporaryDir,
} from "../support/process.ts";
import { bundleClient, bundleLastClient } from "./client-builds.ts";

const CHILD = fileURLToPath(new URL("two-builds-child.ts", import.meta.url));

describe("two builds of the client in one process", { concurrency: true }, () => {
  const dir = temporaryDir();
  let agent: AgentProcess;
  const bundles = { this: "", last: "", next: "", commonJs: "" };
  before(async () => {
    agent = await startAgent();
    bundles.this = await bundleClient(join(dir.path, "this.mjs"), "11111111");
    bundles.commonJs = await bundleClient(join(dir.path, "this.cjs"), "11111111", { format: "cjs", minify: true });
    // Its shared objects have other fields and methods.
    const mangleProps = /^(lane|reserve|noteReply|groups|noticeFreeze|holdsProcess|isIdle|disconnect|resume)$/;
    bundles.next = await bundleClient(join(dir.path, "next.mjs"), "22222222", { mangleProps });
    bundles.last = await bundleLastClient(dir.path);
  });
  after(async () => {
    await agent.terminate();
    dir.remove();
  });

  async function run(runtime: RuntimeName, scenario: string, order: readonly (keyof typeof bundles)[]) {
    const [program, ...flags] = runtimeCommand(runtime);
    const words = [...flags, CHILD, scenario, agent.base, ...order.map((name) => bundles[name])];
    return (await promisify(execFile)(program!, words, { timeout: WAIT_MS_MAX })).stdout;
  }

  for (const order of [
    ["last", "this"],
    ["this", "last"],
    ["this", "next"],
  ] as const)
    test(`${order.join(" and then ")} release`, { concurrency: true }, async (t) => {
      for (const runtime of RUNTIMES)
        await Promise.all([
          t.test(`lock, register, watch and fail over on ${runtime}`, async () => {
            assert.equal(await run(runtime, "work", order), "2 at once\n");
          }),
          t.test(`let ${runtime} exit once the watches that hold it are idle`, async () => {
            assert.equal(await run(runtime, "exit", order), "");
          }),
        ]);
    });

  test("two bundles of one build share a budget of connections", async () => {
    assert.equal(await run("node", "count", ["this", "commonJs"]), "1 at once\n");
  });

  test("other builds can reach only plain functions", () => {
    const names = readFileSync(bundles.this, "utf8").matchAll(/Symbol\.for\(.(proconsul[^"`]*)/g);
    assert.deepEqual(
      Array.from(names, ([, name]) => name).sort(),
      // 0.8.0 owns "shared.2", which this release only reads.
      ["exit", "reload", "shared.${BUILD}", "shared.2", "unref"].map((name) => `proconsul.${name}`),
      "put new state of the process behind processWide",
    );
  });
});
