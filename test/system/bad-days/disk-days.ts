// The days on which a disk goes back in time or fills up.
import assert from "node:assert/strict";
import type { Day } from "./day.ts";
import { says, untilSays, untilWorks } from "./mishaps.ts";
import type { Site } from "./site.ts";

const LOST = "CRITICAL lost-log: s3 has lost entries";

async function putBack(site: Site): Promise<void> {
  const s1 = site.at("s1");
  const s3 = site.at("s3");
  const health = async () => (await s1.api("GET", "operator/autopilot/health", site.token)).json?.Servers ?? [];
  const rowOfS3 = async () => (await health()).find(({ Name }) => Name === "s3");
  await s1.until("autopilot lists s3", async () => (await rowOfS3()) !== undefined);
  if ((await rowOfS3()).Leader) await untilWorks(site, s1, "proconsul operator raft transfer-leader");
  s3.signal("SIGSTOP");
  await site.type(s3, `cp -a ${s3.dataDir} ${s3.dir}/yesterday`).finally(() => s3.signal("SIGCONT"));
  for (let i = 0; i < 30; i += 1)
    await s1.until("a write succeeds", async () => (await s1.api("PUT", `kv/later/${i}`, site.token, i + 1)).json);
  const written = Number((await s1.api("GET", "agent/self", site.token)).json.Stats.raft.last_log_index);
  await s1.until("s3 has acknowledged the writes", async () => (await rowOfS3())?.LastIndex >= written);
  await s3.kill();
  await site.type(s3, `rm -r ${s3.dataDir}; mv ${s3.dir}/yesterday ${s3.dataDir}`);
  await site.restart(s3);
}

const putBackDay = (at: string, ...clients: string[]): Day => ({
  title: `a follower's disk is put back by 30 writes, and doctor is asked at ${at}`,
  covers: ["A disk that was put back"],
  machines: ["s1", "s2", "s3", ...clients],
  // A new leader would not know what s3 had acknowledged, so load must not cause an election.
  serverHcl: () => "performance { raft_multiplier = 10 }",
  happen: putBack,
  message: /^opened \S+: .*s3/,
  doctor: [at, new RegExp(LOST)],
  async mend(site) {
    for (const machine of site.machines.values())
      await untilSays(site, machine, `proconsul doctor -data-dir=${machine.dataDir}`, LOST);
  },
  typeAt: () => "s3",
  fill: (site) => site.at("s3").dataDir,
  after: async (site) => assert.equal(await site.type(site.at("s3"), "proconsul kv get -stale later/29"), "30\n"),
});

function untilPassing(site: Site, count: number): Promise<void> {
  const s1 = site.at("s1");
  return s1.until(`discovery finds ${count} of web`, async () => {
    return (await s1.api("GET", "health/service/web?passing", site.token)).json?.length === count;
  });
}

const drainDay: Day = {
  title: "a client agent's disk is full, and the machine is drained",
  covers: ["An agent that cannot save"],
  machines: ["s1", "c1"],
  smallDisks: true,
  async happen(site) {
    const c1 = site.at("c1");
    await site.type(c1, "proconsul services register -name=web");
    await untilPassing(site, 1);
    await site.type(c1, `cat /dev/zero > ${c1.dataDir}/big || true`);
    const unsaved = /maintenance mode is in effect, but was not saved/;
    const enable = () => site.type(c1, "! proconsul maint -enable 2>&1");
    assert.match(await enable(), unsaved);
    await untilPassing(site, 0);
    await says(c1, unsaved);
    assert.match(await enable(), unsaved);
  },
  message: null,
  mayBring: /disk/,
  doctor: ["c1", /CRITICAL disk: .* of its space/],
  async mend(site) {
    const c1 = site.at("c1");
    await site.type(c1, `rm ${c1.dataDir}/big`);
    await says(c1, /saved after an earlier failure/);
    await c1.kill();
    await site.restart(c1);
    await untilSays(site, c1, "proconsul maint", "Name:   c1");
    await site.type(c1, "proconsul maint -disable");
  },
  after: (site) => untilPassing(site, 1),
};

export const DISK_DAYS: readonly Day[] = [putBackDay("s3"), putBackDay("c1", "c1"), drainDay];
