// A slow link between a command and its agent, or between a migration and Consul. Each row says how release 0.5.0 fails it.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { consulVersion } from "../../features/migration/consul/lab.ts";
import { eventually } from "../../support/eventually.ts";
import { RUNTIMES } from "../../support/process.ts";
import { startFirst } from "./federation-rows.ts";
import type { Link } from "./links.ts";
import { Machine, type Running } from "./machine.ts";
import { assertCarried } from "./overhead.ts";
import { ask, fill, inBatches, listFilled } from "./requests.ts";
import type { Row } from "./scene.ts";

const THIN: Link = { kbits: 256, roundTripMs: 600 };
const BYTES = 500_000;
const ERASE = "\r\x1b[K";
const setups = RUNTIMES.map((runtime) => ({ runtime }));

/** The last thing that a terminal was told to show. */
const lastDrawn = ({ out }: Running): string => out.split(ERASE).at(-1)!;

const succeeds = async (command: Running): Promise<void> =>
  assert.equal(await command.code, 0, command.out + command.err);

export const COMMAND_ROWS: readonly Row[] = [
  {
    // A terminal shows nothing, and the agent ends the upload at its read timeout.
    title: "a snapshot is saved and restored over 256 kbit/s, and a terminal shows how much has really arrived",
    setups,
    usual: "all",
    async play(scene) {
      const agent = await startFirst(scene, { http_config: { read_timeout: "10s" } });
      const count = await fill(agent, BYTES);
      await using laptop = new Machine(scene);
      await scene.links.between([agent], [laptop], THIN);
      const file = laptop.path("saved.snap");
      const down = await scene.links.meter([agent], laptop);
      const save = laptop.runInTerminal(agent, "snapshot", "save", file);
      await succeeds(save);
      assertCarried(await down(), statSync(file).size);

      await ask(agent, "DELETE", "kv/fill/?recurse");
      const up = await scene.links.meter([laptop], agent);
      const restore = laptop.runInTerminal(agent, "snapshot", "restore", file);
      let isOver = false;
      const shown = new Set<number>();
      const watched = eventually("the restore ends", async () => {
        const kilobytes = Number(/^Restoring: (\d+) kB of/.exec(lastDrawn(restore))?.[1] ?? 0);
        shown.add(kilobytes);
        assert.ok(1000 * kilobytes <= (await up()), `${kilobytes} kB are shown before they have arrived`);
        return isOver;
      });
      await Promise.all([succeeds(restore).finally(() => (isOver = true)), watched]);
      assertCarried(await up(), statSync(file).size);
      await listFilled(agent, count);

      assert.match(save.out, /Receiving the snapshot: \d+ kB, \d+ kB\/s/);
      assert.match(lastDrawn(save), /^Saved and verified snapshot to index \d+\r\n$/);
      assert.match(restore.out, /Restoring: \d+ kB of 50\d kB \(\d\d%\), \d+ kB\/s, \d+ s left/);
      assert.ok(shown.size > 5, restore.out);
      assert.equal(lastDrawn(restore), "Restored snapshot\r\n");
    },
  },
  {
    // The link carries the values in base64, which is 1.4 times as much.
    title: "`kv export` carries little more than the values, and writes no progress to a pipe",
    setups,
    usual: "bun",
    async play(scene) {
      const agent = await startFirst(scene);
      const count = await fill(agent, BYTES);
      await using laptop = new Machine(scene);
      await scene.links.between([agent], [laptop], THIN);
      const down = await scene.links.meter([agent], laptop);
      const exported = laptop.run(agent, "kv", "export", "fill/");
      await succeeds(exported);
      assert.deepEqual([JSON.parse(exported.out).length, exported.err], [count, ""]);
      assertCarried(await down(), BYTES);
    },
  },
  {
    // The error is "open FILE: aborted".
    title: "a save that its agent breaks off names the agent, and Ctrl-C erases the progress",
    setups,
    usual: "deno",
    async play(scene) {
      const agent = await startFirst(scene);
      await fill(agent, 20 * BYTES);
      await using laptop = new Machine(scene);
      await scene.links.between([agent], [laptop], { kbits: 2000, roundTripMs: 50 });
      const file = laptop.path("saved.snap");
      const down = await scene.links.meter([agent], laptop);
      const interrupted = laptop.runInTerminal(agent, "snapshot", "save", file);
      await eventually("a part has arrived", async () => (await down()) > 2 * BYTES);
      interrupted.type("\x03");
      assert.equal(await interrupted.code, 130);

      const broken = laptop.runInTerminal(agent, "snapshot", "save", file);
      await eventually("a part has arrived again", async () => (await down()) > 4 * BYTES);
      await agent.signal("SIGKILL");
      assert.equal(await broken.code, 1);
      const words = `^Error saving snapshot: the agent at ${agent.host}:\\d+ broke off after [\\d.]+ .B: the connection was closed or lost\\. If it still runs, its log may name a server that has failed\r\n$`;
      assert.match(lastDrawn(broken), new RegExp(words));
      assert.match(interrupted.out, /Receiving the snapshot/);
      assert.equal(lastDrawn(interrupted), "");
      assert.ok(!existsSync(file));
    },
  },
  {
    // Both wait for ever, because the system keeps the connection alive.
    title: "a save and an export end when their agent freezes, and name it",
    setups: [{ runtime: "node" }],
    async play(scene) {
      const agent = await startFirst(scene);
      await fill(agent, 30 * BYTES);
      await using laptop = new Machine(scene);
      await scene.links.between([agent], [laptop], { kbits: 8000 });
      const down = await scene.links.meter([agent], laptop);
      const commands = [
        laptop.run(agent, "snapshot", "save", laptop.path("saved.snap")),
        laptop.run(agent, "kv", "export"),
      ];
      await eventually("a part has arrived", async () => (await down()) > BYTES);
      await agent.signal("SIGSTOP");
      // test/cli/transfer.test.ts bounds the wait.
      for (const command of commands) {
        assert.equal(await command.code, 1);
        assert.match(command.err, new RegExp(`the agent at ${agent.host}:\\d+ has not answered for \\d`));
      }
    },
  },
];

/** They need `consul` on the PATH. */
export const MIGRATION_ROWS: readonly Row[] = [
  {
    // The list fails after 15 s.
    title: "a migration copies a real Consul and relays a long list over 256 kbit/s",
    setups,
    skip: () => consulVersion() === null && "there is no consul on the PATH",
    async play(scene) {
      await using consul = new Machine(scene);
      const address = await consul.startConsul();
      const count = 10;
      await inBatches(count, (at) =>
        fetch(`${address}/v1/kv/fill/${at}`, { method: "PUT", body: randomBytes(BYTES / count) }),
      );
      const agent = await startFirst(scene, { migration: { consul_address: address } });
      await using laptop = new Machine(scene);
      await scene.links.between([consul], [agent], THIN);
      const down = await scene.links.meter([consul], agent);
      const copy = laptop.runInTerminal(agent, "migrate", "copy", "-ignore=own-data");
      await succeeds(copy);
      assertCarried(await down(), BYTES);

      await scene.links.between([consul], [agent], {});
      await succeeds(laptop.run(agent, "migrate", "front"));
      await scene.links.between([consul], [agent], THIN);
      await listFilled(agent, count);
      assert.match(copy.out, /Reading Consul's snapshot: \d+ kB, \d+ kB\/s/);
      assert.match(lastDrawn(copy), /^Ignored: .*\r\nKeys: 11\./);
    },
  },
];
