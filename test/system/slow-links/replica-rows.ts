// A phone's link between an application and its agent. Both run on the same runtime. In release 0.5.0, `ready()` fails
// with "no answer" after 5 s in each row, and a stream carries five times the bytes.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { gzipSync } from "node:zlib";
import { eventually } from "../../support/eventually.ts";
import { runtimeCommand, type RuntimeName, RUNTIMES } from "../../support/process.ts";
import { root } from "../../support/suites.ts";
import type { ServerProcess } from "../clusters/group.ts";
import { startFirst } from "./federation-rows.ts";
import { CUT, type Link } from "./links.ts";
import { assertCarried } from "./overhead.ts";
import { ask, inBatches, put, times } from "./requests.ts";
import type { Row, Scene } from "./scene.ts";

const PHONE: Link = { kbits: 256, roundTripMs: 600, queueMs: 1000 };
const KEYS = 200;
const OTHER_BUILD = process.env.PROCONSUL_TEST_TOOL;
const LIBRARY = OTHER_BUILD ? join(dirname(OTHER_BUILD), "client.js") : join(root, "src/client/index.ts");

/** JSON that gzip shrinks about five times, like real settings. */
const settings = (bytes: number): string =>
  JSON.stringify(
    times(bytes / 100, (at) => ({
      name: `feature-${at}`,
      enabled: at % 3 === 0,
      owner: "team-checkout",
      rollout: at % 100,
      id: randomBytes(8).toString("hex"),
    })),
  );

/** The size of a plain read, compressed as Consul does it. */
const payloadOf = async (agent: ServerProcess, path: string): Promise<number> =>
  gzipSync(await (await ask(agent, "GET", path)).arrayBuffer()).length;

/** Starts an agent with 2 MB of settings, and an application that follows them. */
async function start(scene: Scene, manner: string) {
  const agent = await startFirst(scene);
  await inBatches(KEYS, (at) => put(agent, `settings/${at}`, settings(10_000)));
  const { address, enter } = scene.takePlace();
  const phone = { host: address };
  await scene.links.between([agent], [phone], PHONE);
  const carried = await scene.links.meter([agent], phone);
  const child = [join(import.meta.dirname, "replica-child.ts"), LIBRARY, agent.base, manner];
  const [program, ...words] = [...enter, ...runtimeCommand(scene.runtime), ...child];
  // A proxy of this machine cannot be reached from there.
  const app = spawn(program!, words, { env: { PATH: process.env.PATH }, stdio: ["ignore", "pipe", "inherit"] });
  const lines: { keys?: number; error?: string }[] = [];
  createInterface(app.stdout).on("line", (line) => lines.push(JSON.parse(line)));
  const nextLine = async () => {
    await eventually("a line of the application", () => lines.length > 0);
    return lines.shift()!;
  };
  return { agent, phone, carried, nextLine, [Symbol.dispose]: () => void app.kill("SIGKILL") };
}

const loads = (manner: string, how: string, usual: RuntimeName | "all"): Row => ({
  title: `a replica of 2 MB loads over 256 kbit/s ${how}`,
  setups: RUNTIMES.map((runtime) => ({ runtime })),
  usual,
  async play(scene) {
    using app = await start(scene, manner);
    assert.deepEqual(await app.nextLine(), { keys: KEYS });
    const loaded = await app.carried();
    assertCarried(loaded, await payloadOf(app.agent, "kv/settings/?recurse"));
    if (manner !== "stream") return;
    await put(app.agent, "settings/large", settings(400_000));
    assert.deepEqual(await app.nextLine(), { keys: KEYS + 1 });
    assertCarried((await app.carried()) - loaded, await payloadOf(app.agent, "kv/settings/large"));
  },
});

export const REPLICA_ROWS: readonly Row[] = [
  loads("stream", "by a stream, and so does a large change", "all"),
  loads("polls", "by blocking queries", "node"),
  loads("refresh", "without a watch", "bun"),
  {
    title: "a replica whose link is cut half way names the silent agent",
    setups: [{ runtime: "node" }],
    async play(scene) {
      using app = await start(scene, "stream");
      await eventually("half of the replica", async () => (await app.carried()) > 250_000);
      await scene.links.between([app.agent], [app.phone], CUT);
      const error = `TimeoutError: no answer within 5000 ms from ${app.agent.base}`;
      assert.deepEqual(await app.nextLine(), { error });
    },
  },
];
