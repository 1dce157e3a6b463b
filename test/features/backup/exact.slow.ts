// A restore gives the state that was asked for, or an error. With real processes, and a real S3 server.
// Runner: every change
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { archiveAccess } from "../../../runtimes/node/backup/open-archive.ts";
import { Archive } from "../../../src/features/backup/archive/archive-and-encryption.ts";
import { pieceName } from "../../../src/features/backup/archive/format.ts";
import { countPieces, survey } from "../../../src/features/backup/archive/list-contents.ts";
import type { BackupStatus } from "../../../src/types/backup.ts";
import { toolFile } from "../../support/built.ts";
import {
  type AgentOptions,
  type AgentProcess,
  childEnvironment,
  eventually,
  launchAgent,
  startAgent,
  temporaryDir,
  toolCommand,
} from "../../support/process.ts";
import { backupCommand, STORAGES, unavailable } from "./storages.ts";
import { KEY_A, KEY_B } from "./support.ts";

const HOUR_MS = 3_600_000;
const OTHER_WRITER = /another datacenter of the same name writes to this archive/;

/** Servers in one directory. Their wall clock can be moved while they run. */
function site(t: TestContext) {
  const dir = temporaryDir();
  const agents: AgentProcess[] = [];
  t.after(() => Promise.all(agents.map((agent) => agent.kill())).then(dir.remove));
  const tool = join(dir.path, "tool.mjs");
  const offset = join(dir.path, "offset");
  const moveClock = (ms: number): void => writeFileSync(offset, `${ms}`);
  moveClock(0);
  writeFileSync(
    tool,
    `const { readFileSync } = process.getBuiltinModule("node:fs"), { now } = Date;
    Date.now = () => now() + Number(readFileSync(${JSON.stringify(offset)}, "utf8"));
    await import(${JSON.stringify(pathToFileURL(toolFile()).href)});`,
  );
  async function start(name: string, backup: object, more: AgentOptions = {}, launch = startAgent) {
    const config = { backup: { every: "100ms", verify: "off", allow_plaintext: true, ...backup } };
    const agent = await launch({ tool, dataDir: join(dir.path, name), config, ...more });
    agents.push(agent);
    const status = async (): Promise<BackupStatus> => (await agent.send("GET", "/v1/operator/backup")).json();
    // A write that comes before the first snapshot is not in the log.
    if (launch === startAgent) await eventually("a snapshot", async () => (await status()).StoredIndex > 0);
    const value = async (query: string) => (await agent.send("GET", `/v1/kv/${query}&raw`)).text;
    /** Waits until the write is in a piece of its own. Returns its index. */
    async function put(key: string, text: string): Promise<number> {
      await agent.send("PUT", `/v1/kv/${key}`, text);
      const index: number = (await agent.send("GET", `/v1/kv/${key}`)).json()[0].ModifyIndex;
      await eventually(`${key} is stored`, async () => (await status()).StoredIndex >= index);
      return index;
    }
    const backupCli = (...words: string[]) => command(words[0]!, `-http-addr=${agent.base}`, ...words.slice(1));
    return Object.assign(agent, { status, put, value, backup: backupCli });
  }
  return { path: dir.path, start, moveClock, folder: (name: string) => pathToFileURL(join(dir.path, name)).href };
}

/** The present time, once it has passed. A write in the same millisecond would count as made by then. */
async function pastMoment(): Promise<string> {
  const now = new Date();
  await eventually("the next millisecond", () => Date.now() > now.getTime());
  return now.toISOString();
}

const command = (...words: string[]): Promise<string> => backupCommand(toolCommand("bun"), words);
const archiveAt = async (url: string) => new Archive(await archiveAccess(url, "", process.env), "dc1");

test("backups in S3 survive lost objects and rehearsal restores", { skip: unavailable("s3") }, async (t) => {
  const dir = temporaryDir();
  const { url, stop } = await STORAGES.s3!(dir.path);
  t.after(() => stop().then(dir.remove));
  const prefix = (name: string): string => url.replace("/consul?", `/${name}?`);

  await t.test(
    "a backup with missing log objects reports an error, but restores the state before the gap",
    async (t) => {
      const to = prefix("holes");
      const server = await site(t).start("a", { to });
      const indexes: number[] = [];
      for (let n = 0; n < 14; n++) indexes.push(await server.put("a", `${n}`));
      const archive = await archiveAt(to);
      const found = await survey(archive);
      const pieces = await countPieces(archive, found, found.runs[0]!);
      const lose = (...back: number[]) => archive.delete(back.map((by) => pieceName(found.records[0]!, pieces - by)));
      assert.match(await server.backup("verify"), /^0: [^]*Its servers have stored nothing newer/);

      await lose(1);
      for (const words of [["restore", "-yes", to], ["verify"], ["list"]])
        assert.match(await server.backup(...words), new RegExp(`^1: [^]*servers have stored index ${indexes[13]}`));
      assert.match(await command("verify", to), /^0: [^]*Not proven: that no objects were lost from its very end/);

      await lose(3, 4, 5, 6, 7, 8, 9, 10, 11);
      for (const verb of ["verify", "list", "open"])
        assert.match(await command(verb, to), /^1: [^]*log-\d+ is missing/);
      assert.match(await server.backup("restore", "-yes"), new RegExp(`^1: .*is missing\n.*-at=${indexes[2]}\\.`));
      assert.equal(await server.value("a?"), "13");
      const older = await server.backup("restore", "-yes", `-at=${indexes[2]}`);
      assert.match(older, new RegExp(`^0: [^]*Restored dc1 to index ${indexes[2]} of timeline \\w+, written 2`));
      assert.equal(await server.value("a?"), "2");
    },
  );

  await t.test(
    "a test restore into a second datacenter keeps the history and does not overwrite the original's backup",
    async (t) => {
      const to = prefix("shared");
      const { start } = site(t);
      const production = await start("production", { to });
      await production.put("a", "real");
      let rehearsal = await start("rehearsal", { to });
      assert.match(await rehearsal.backup("restore", "-yes", to), /^0/);
      await rehearsal.put("a", "rehearsed");
      const [program, ...first] = toolCommand("bun");
      const words = ["history", `-http-addr=${rehearsal.base}`, `-archive=${to}`, "-format=json", "kv", "a"];
      const { stdout } = await promisify(execFile)(program!, [...first, ...words], { env: childEnvironment() });
      const rows = JSON.parse(stdout).Rows as { After: { Value: string } }[];
      assert.deepEqual(
        rows.map(({ After }) => atob(After.Value)),
        ["rehearsed", "real"],
      );

      assert.match(await production.backup("restore", "-yes", to), /^0: .*this datacenter's own/);
      assert.equal(await production.value("a?"), "real");
      await eventually("production warns", () => OTHER_WRITER.test(production.log()));
      // Otherwise it looks only once a minute.
      await rehearsal.terminate();
      rehearsal = await start("rehearsal", { to }, { ports: rehearsal.ports });
      await eventually("the rehearsal warns", () => OTHER_WRITER.test(rehearsal.log()));
      assert.match(await command("verify", "-at=0s", to), /^1: the archive has several timelines/);
    },
  );
});

test("a backup and ?at= resolve a timestamp to the same write after a clock jump", async (t) => {
  const { start, moveClock, folder } = site(t);
  const server = await start("a", { to: folder("archive") });
  for (const byMs of [2 * HOUR_MS, -2 * HOUR_MS]) {
    await server.put("a", "before");
    const before = await pastMoment();
    moveClock(byMs);
    const jumped = await server.put("a", "jumped");
    moveClock(0);
    const index = await server.put("a", "after");
    const after = await pastMoment();
    const last = await server.put("a", "last");
    const [time, value, from, to] = byMs > 0 ? [after, "after", index, last] : [before, "jumped", jumped, index];
    assert.equal(await server.value(`a?at=${time}`), value);
    // The server's own writes may lie between those of the key.
    const said = await server.backup("verify", `-at=${time}`);
    const reached = Number(/^0: [^]*in memory: index (\d+),/.exec(said)?.[1]);
    assert.ok(from <= reached && reached < to, said);
  }
});

test("backups: starting with the clock 100 days ahead deletes no backup", async (t) => {
  const { start, moveClock, folder } = site(t);
  const backup = { to: folder("archive"), verify: "on" };
  let server = await start("a", backup);
  const proofs = (count: number) =>
    eventually("a proof", () => server.log().split("snapshot in the archive is proven").length > count);
  const snapshot = async () => {
    const file = await (await fetch(`${server.base}/v1/snapshot`)).arrayBuffer();
    assert.equal((await server.send("PUT", "/v1/snapshot", file)).status, 200);
  };
  const index = await server.put("a", "1");
  await proofs(1);
  await snapshot();
  await proofs(2);
  await server.terminate();
  moveClock(2400 * HOUR_MS);
  server = await start("a", backup, { ports: server.ports });
  // Expiry comes after a proof, so the second proof shows that it has run.
  await proofs(1);
  await snapshot();
  await proofs(2);
  assert.deepEqual((await survey(await archiveAt(backup.to))).expired.ranges, []);
  assert.match(await command("verify", `-at=${index}`, backup.to), /^0/);
});

test("backups are reported as unhealthy if servers use different backup keys or folders", async (t) => {
  const { start, folder, path } = site(t);
  const keyFile = (name: string, key: string): string => (writeFileSync(join(path, name), key), join(path, name));
  const backup = { to: folder("archive"), key_file: keyFile("key-a", KEY_A) };
  const leader = await start("a", backup);
  const joining = (name: string) => ({
    args: [`-node=${name}`, "-bootstrap-expect=0", `-retry-join=127.0.0.1:${leader.ports["serf-lan"]}`],
  });
  const b = await start("b", { ...backup, key_file: keyFile("key-b", KEY_B) }, joining("b"), launchAgent);
  const c = await start("c", { ...backup, to: folder("local") }, joining("c"), launchAgent);
  const reasons = [`${b.ports.server} has backup key`, `${c.ports.server} does not find the leader's backup`];
  const isReported = async () => {
    const { Healthy, Reason } = await leader.status();
    return !Healthy && reasons.every((reason) => Reason.includes(reason));
  };
  await eventually("both are reported", isReported);
  assert.match(leader.log(), /backup settings differ/);
});
