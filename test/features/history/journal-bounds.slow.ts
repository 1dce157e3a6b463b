// The journal's bounds with real processes: a hot key on a small disk, and a start with a wrong clock.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { toolFile } from "../../support/built.ts";
import { noise } from "../../support/noise.ts";
import { type AgentProcess, eventually, RUNTIMES, startAgent, temporaryDir } from "../../support/process.ts";
import { releasedTool } from "../../system/upgrades/released.ts";

const canMount = process.platform === "linux" && process.getuid?.() === 0;
/** The log stays small, as it does with small values. Large ones only make the journal grow sooner. */
const config = { raft_snapshot_threshold: 8, raft_trailing_logs: 8 };

async function put(agent: AgentProcess, key: string, value: string): Promise<number> {
  assert.equal((await agent.send("PUT", `/v1/kv/${key}`, value)).text, "true");
  return Number((await agent.send("GET", `/v1/kv/${key}?keys`)).headers.get("x-consul-index"));
}

const valueAt = async (agent: AgentProcess, key: string, index: number) =>
  (await agent.send("GET", `/v1/kv/${key}?raw&at=${index}`)).text;
let seed = 0;
const newValue = () => noise(75_000, ++seed).toString("base64");

/** Starts servers in one directory, which is an 80 MB disk if `isSmall`. */
function home(t: TestContext, isSmall: boolean) {
  const dir = temporaryDir();
  if (isSmall) execFileSync("/bin/mount", ["-t", "tmpfs", "-o", "size=80m", "tmpfs", dir.path]);
  let agent: AgentProcess | undefined;
  t.after(async () => {
    await agent?.kill();
    if (isSmall) execFileSync("/bin/umount", [dir.path]);
    dir.remove();
  });
  const dataDir = join(dir.path, "data");
  async function start(options: Parameters<typeof startAgent>[0]): Promise<AgentProcess> {
    await agent?.kill();
    return (agent = await startAgent({ dataDir, config, ...options }));
  }
  return { path: dir.path, dataDir, start };
}

for (const runtime of RUNTIMES)
  test(
    `${runtime}: a frequently changing key on an 80 MB disk neither blocks writes nor evicts other keys' history`,
    { skip: !canMount && "mounting needs root on Linux" },
    async (t) => {
      const { start } = home(t, true);
      let agent = await start({ runtime });
      const cold = await put(agent, "cold", "old");
      await put(agent, "cold", "new");
      const written: [number, string][] = [];
      for (let count = 0; count < 700; count++) {
        const value = newValue();
        written.push([await put(agent, "app/hot", value), value]);
      }
      assert.match(agent.log(), /changes so often.*app\/hot/);
      assert.match(agent.log(), /gives up old history/);
      agent = await start({ runtime });
      assert.equal(await valueAt(agent, "cold", cold), "old");
      assert.match(await valueAt(agent, "app/hot", written[20]![0]), /changed so often/);
      assert.ok((await valueAt(agent, "app/hot", written.at(-5)![0])) === written.at(-5)![1]);
    },
  );

test("version 0.8.0 opens a pruned journal and returns no wrong history", async (t) => {
  const { dataDir, start } = home(t, false);
  const small = { config: { ...config, journal: { max_size: "8MB" } } };
  let agent = await start(small);
  await put(agent, "cold", "old");
  const written: [number, string][] = [];
  // Without a snapshot, the log would rebuild all rows.
  while (!/changes so often/.test(agent.log()) || !readdirSync(dataDir).some((name) => name.endsWith(".snap"))) {
    const value = newValue();
    written.push([await put(agent, "hot", value), value]);
  }
  for (const options of [{ ...small, tool: releasedTool() }, small]) {
    agent = await start(options);
    assert.equal((await agent.send("GET", "/v1/kv/cold?raw")).text, "old");
    const statuses = new Set<number>();
    for (const [index, value] of written.filter((_, at) => (written.length - at) % 16 === 1)) {
      const { status, text } = await agent.send("GET", `/v1/kv/hot?raw&at=${index}`);
      statuses.add(status);
      assert.ok(status !== 200 || text === value, `another value at ${index}`);
    }
    assert.deepEqual([...statuses].toSorted(), [200, 410]);
    await put(agent, "next", "x");
  }
});

test(`version 0.8.0 gives no wrong past and no wrong undo after large values gave way`, async (t) => {
  const { start } = home(t, false);
  const small = { config: { ...config, journal: { max_size: "1MB" } } };
  let agent = await start(small);
  const cold = await put(agent, "app/cold", "old");
  const written: [key: string, index: number, value: string][] = [];
  for (let count = 0; count < 900; count++) {
    const key = `app/blob/${count >> 1}`;
    const value = `${count}`.padEnd(4000);
    written.push([key, await put(agent, key, value), value]);
  }
  await put(agent, "app/cold", "new");
  agent = await start({ config: { ...small.config, journal: {} }, tool: releasedTool() });
  const statuses = new Set<number>();
  for (const [key, index, value] of written.filter((_, at) => at % 14 === 0)) {
    const { status, text } = await agent.send("GET", `/v1/kv/${key}?raw&at=${index}`);
    statuses.add(status);
    assert.ok(status !== 200 || text === value, `another value at ${index}`);
  }
  assert.deepEqual([...statuses].toSorted(), [200, 410]);
  assert.equal(await valueAt(agent, "app/cold", cold), "old");
  const cas = await put(agent, "app/cold", "newer");
  const undone = await agent.send("PUT", `/v1/history/undo/kv/app/?recurse&to=${written[101]![1]}&cas=${cas}`);
  assert.equal(undone.text.trim(), "true");
  assert.equal((await agent.send("GET", "/v1/kv/app/cold?raw")).text, "old");
  for (const [key, , value] of written.filter((_, at) => at <= 101 && at % 2 === 1))
    assert.equal((await agent.send("GET", `/v1/kv/${key}?raw`)).text, value);
});

test(
  "when other files fill the disk, history is dropped and writes resume",
  { skip: !canMount && "mounting needs root on Linux" },
  async (t) => {
    const { path, start } = home(t, true);
    const agent = await start({});
    const cold = await put(agent, "cold", "old");
    for (let count = 0; count < 130; count++) await put(agent, "hot", newValue());
    assert.throws(() => {
      for (;;) appendFileSync(join(path, "filler"), Buffer.alloc(65_536));
    }, /ENOSPC/);
    for (let count = 0; count < 20; count++)
      await eventually(
        "a write succeeds",
        async () => (await agent.send("PUT", "/v1/kv/hot", newValue())).text === "true",
      );
    assert.match(agent.log(), /gives up old history/);
    assert.equal(await valueAt(agent, "cold", cold), "old");
  },
);

test("one start with the clock 100 days ahead deletes no history", async (t) => {
  const { path, dataDir, start } = home(t, false);
  const shift = join(path, "shift.mjs");
  const tool = join(path, "ahead.mjs");
  writeFileSync(shift, "const { now } = Date; Date.now = () => now() + 100 * 86_400_000;");
  writeFileSync(tool, [shift, toolFile()].map((file) => `await import("${pathToFileURL(file)}");`).join("\n"));
  const files = () => readdirSync(dataDir).filter((name) => name.startsWith("journal%2F0")).length;
  let index: number | undefined;
  for (const options of [{}, { tool }, {}]) {
    const agent = await start(options);
    index ??= await put(agent, "a", "old");
    const before = files();
    for (let count = 0; count < 70; count++) await put(agent, "a", `${count}`);
    await eventually("the journal has another file", () => files() > before);
    assert.equal(await valueAt(agent, "a", index), "old");
    assert.equal(/check the clock/.test(agent.log()), "tool" in options);
  }
});
