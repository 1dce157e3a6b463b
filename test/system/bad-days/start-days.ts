// The days on which an agent does not start, or stops, for one reason after another.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { encode } from "../../../src/codec/value.ts";
import { FrameWriter } from "../../../src/codec/snapshot-frame.ts";
import { SnapshotDecoder } from "../../../src/server/snapshots/snapshot-store.ts";
import type { StateStore } from "../../../src/state/store.ts";
import { FORMAT_VERSIONS } from "../../../src/version.ts";
import type { Machine } from "../../features/init/machines.ts";
import { runtimeCommand } from "../../support/process.ts";
import type { Day } from "./day.ts";
import { byHand, configure, damage, damageLog, refuses, says, stops, typeAdvice, untilLeader } from "./mishaps.ts";
import type { Site } from "./site.ts";

const OFTEN = 'raft_snapshot_threshold = 8\nraft_snapshot_interval = "1s"\n';
const ROOT = new URL("../../../", import.meta.url);
/** This source, made to support one more format version. */
const NEWER_VERSION = [
  ...runtimeCommand("node"),
  `--import=data:text/javascript,import { FORMAT_VERSIONS } from "${ROOT}src/version.ts"; FORMAT_VERSIONS.max += 1;`,
  new URL("runtimes/cli.ts", ROOT).pathname,
];

/** Starts an agent with settings that it refuses, and then with the mended ones. */
async function mendSettings(site: Site, machine: Machine, bad: string, message: RegExp, good: string): Promise<void> {
  await machine.stop();
  configure(machine, bad);
  await refuses(site, machine, message);
  configure(machine, good);
  await site.restart(machine);
}

async function takenSockets(site: Site, machine: Machine): Promise<void> {
  const at = (name: string): string => `addresses { http = "unix://${machine.dir}/${name} 0.0.0.0" }`;
  const other = createServer((socket) => socket.destroy()).unref();
  await once(other.listen(join(machine.dir, "taken")), "listening");
  await mendSettings(site, machine, at("taken"), /the socket is in use/, at("free"));
  other.close();
  writeFileSync(join(machine.dir, "file"), "");
  await mendSettings(site, machine, at("file"), /is not a socket/, at("free"));
  await site.type(machine, `proconsul members -http-addr=unix://${machine.dir}/free`);
}

async function tooFewFiles(site: Site, machine: Machine): Promise<void> {
  const { wrapper, host } = machine;
  const crowdWith = async (limit: number, then: () => Promise<void>): Promise<void> => {
    machine.wrapper = [...wrapper, "prlimit", `--nofile=${limit}`];
    await site.restart(machine);
    machine.wrapper = wrapper;
    const crowd = Array.from({ length: 120 }, () => connect(8500, host).on("error", () => {}));
    await then().finally(() => crowd.forEach((socket) => socket.destroy()));
  };
  const doctor = (): Promise<string> => site.type(machine, "proconsul doctor 2>&1 || true");
  await crowdWith(100, () => says(machine, /Too many open files/));
  await machine.until("doctor names the limit", async () => /open-files: .*100/.test(await doctor()));
  await crowdWith(4096, () => site.untilServing());
  assert.doesNotMatch(machine.log + (await doctor()), /Too many open files|open-files/);
}

const snapshotsOf = ({ dataDir }: Machine): string[] =>
  readdirSync(dataDir)
    .filter((name) => /^snapshots%2F.*\.snap$/.test(name))
    .map((name) => join(dataDir, name))
    .sort();

/** Writes until a server has two new snapshots, and kills it. Returns the path of the newest. */
async function killAfterSnapshots(site: Site, machine: Machine): Promise<string> {
  const old = snapshotsOf(machine);
  await machine.until("it has two new snapshots", async () => {
    await machine.api("PUT", "kv/probe", site.token, { at: Date.now() });
    return snapshotsOf(machine).filter((path) => !old.includes(path)).length >= 2;
  });
  await machine.kill();
  return snapshotsOf(machine).at(-1)!;
}

/** Changes the state in a snapshot, and keeps its checksums right. */
function rewrite(path: string, change: (store: StateStore) => void): void {
  const decoder = new SnapshotDecoder();
  decoder.push(readFileSync(path));
  const { point, store } = decoder.finish();
  change(store);
  const writer = new FrameWriter();
  writeFileSync(path, Buffer.concat([writer.push(encode([point, ...store.snapshot().records()])), writer.finish()]));
}

function changeColour({ tables }: StateStore): void {
  const before = tables.kv.get("app/colour").value!;
  tables.write({ table: "kv", key: before.Key, before, after: { ...before, Value: Buffer.from("rex") } });
}

/** The manual's third step for a damaged log, on a server that is not from `init`. */
async function restoreByHand(site: Site): Promise<void> {
  const alone = await byHand(site, "alone");
  configure(alone, "server = true\nbootstrap = true");
  await site.restart(alone);
  await untilLeader(alone);
  await site.type(
    alone,
    "proconsul services register -name=web; proconsul kv put a 1; proconsul snapshot save backup.snap; proconsul kv put a 2",
  );
  await alone.stop();
  damageLog(alone);
  await refuses(site, alone, /The Raft log is damaged/);
  await site.type(alone, "mv data aside; mkdir data; cp aside/node-id aside/services%2F* data");
  await site.restart(alone);
  await untilLeader(alone);
  assert.equal(await site.type(alone, "proconsul snapshot restore backup.snap >&2; proconsul kv get a"), "1\n");
  assert.ok((await alone.api("GET", "agent/services", "")).json.web);
  await alone.kill();
}

export const START_DAYS: readonly Day[] = [
  {
    title: "a client agent is given one wrong setting after another",
    covers: [
      "The data directory … is in use by",
      "The data directory … may be in use by",
      "the socket is in use",
      "Multiple … addresses found",
      "invalid config key",
      "provider must be",
      "cannot notify systemd",
      "Too many open files",
    ],
    machines: ["s1", "c1"],
    spare: 1,
    async happen(site) {
      const c1 = site.at("c1");
      const second = await c1.run(["agent", `-config-dir=${c1.configDir}`]);
      assert.match(second.out + second.err, /The data directory \S+ is in use by/);
      assert.notEqual(second.code, 0);
      await c1.kill();
      // An earlier version's lock, whose process ID another program has now. The later starts show that the remedy
      // works.
      const lock = join(
        c1.dataDir,
        readdirSync(c1.dataDir).find((name) => /^agent\.lock\.\d+$/.test(name))!,
      );
      const holder = { ...JSON.parse(readFileSync(lock, "utf8")), pid: 1, start: null, locked: undefined };
      writeFileSync(lock, JSON.stringify(holder));
      await refuses(site, c1, /may be in use by process 1 .* delete \S+agent\.lock/);
      rmSync(lock);
      configure(c1, 'log_levle = "info"');
      await refuses(site, c1, /invalid config key log_levle/);
    },
    message: /^opened c1: /,
    async mend(site) {
      const c1 = site.at("c1");
      const seed = (entry: string): string => `retry_join = ["${entry}"]`;
      await mendSettings(site, c1, seed("provider=other tag=a"), /provider must be/, seed(site.at("s1").host));
      await takenSockets(site, c1);
      // A machine from `init` has chosen its address.
      const other = await byHand(site, "other");
      await site.type(other, "ip addr add 10.9.9.9/32 dev eth0");
      await mendSettings(site, other, "", /Multiple .* addresses found/, `bind_addr = "${other.host}"`);
      await other.kill();

      // A unit of Type=notify sets this variable, and one of Type=exec does not.
      await c1.stop();
      c1.start([`-config-dir=${c1.configDir}`], { NOTIFY_SOCKET: join(c1.dir, "missing") });
      await says(c1, /cannot notify systemd/);
      await tooFewFiles(site, c1);
      assert.doesNotMatch(c1.log, /cannot notify systemd/);
    },
  },
  {
    title: "a server's disk fails, and then its state differs",
    covers: ["A failing disk", "State that differs"],
    machines: ["s1", "s2", "s3"],
    serverHcl: () => OFTEN,
    async happen(site) {
      const s2 = site.at("s2");
      // Every write to a file now fails, and not for lack of space.
      await site.type(s2, `prlimit --pid=${s2.pid} --fsize=0`);
      await site.at("s1").api("PUT", "kv/probe", site.token, {});
      await stops(s2, /EFBIG|too large/);
    },
    message: /^opened \S+: .*s2/,
    doctor: ["s1", /CRITICAL failure-tolerance: .*s2/],
    typeAt: () => "s2",
    async after(site) {
      const s3 = site.at("s3");
      rewrite(await killAfterSnapshots(site, s3), changeColour);
      // The fault is on its disk, so the advised restart does not help.
      for (let start = 0; start < 2; start++) await refuses(site, s3, /the state of this server differs/);
      await typeAdvice(site, s3);
      await site.restart(s3);
      await site.untilWhole();
      await site.untilServing();
      await s3.until("its own copy is right", async () => {
        return (await s3.api("GET", "kv/app/colour?stale", site.token)).json?.[0].Value === btoa("red");
      });
      await s3.until("every alert is closed", () => site.receiver.open.length === 0);
    },
  },
  {
    title: "the only server has a damaged snapshot, data of a newer version, and a damaged log",
    covers: ["was written by a newer version", "The Raft log is damaged", "A damaged log"],
    machines: ["s1"],
    spare: 1,
    serverHcl: () => OFTEN,
    async happen(site) {
      const s1 = site.at("s1");
      await site.type(s1, "proconsul recovery-file save dc1.recovery; proconsul snapshot save backup.snap");
      damage(await killAfterSnapshots(site, s1));
      await site.restart(s1);
      await says(s1, /snapshot is damaged and was skipped/);
      await site.untilServing();

      rewrite(await killAfterSnapshots(site, s1), ({ tables }) => (tables.formatVersion = FORMAT_VERSIONS.max + 1));
      await refuses(site, s1, /was written by a newer version/);
      s1.command = NEWER_VERSION;
      await site.restart(s1);
      await site.untilServing();

      await s1.kill();
      damageLog(s1);
      await refuses(site, s1, /The Raft log is damaged.*init -rebuild/);
      s1.command = null;
    },
    // No server is left to send one. That is what `heartbeat_url` is for.
    message: null,
    async mend(site) {
      const s1 = site.at("s1");
      await site.type(
        s1,
        `mv data aside; mv etc/init.hcl etc/tls aside; proconsul init ${site.placeFlags(s1)} -rebuild=dc1.recovery -snapshot=backup.snap`,
      );
      site.start(s1);
      await restoreByHand(site);
    },
  },
];
