// The days on which a disk goes back in time, hangs or fills up.
import assert from "node:assert/strict";
import type { Day } from "./day.ts";
import { untilSays, untilWorks } from "./mishaps.ts";
import type { Site } from "./site.ts";

const LOST = "CRITICAL lost-log: s3 has lost entries";

async function putBack(site: Site): Promise<void> {
  const s1 = site.at("s1");
  const s3 = site.at("s3");
  const health = async () => (await s1.api("GET", "operator/autopilot/health", site.token)).json?.Servers ?? [];
  const rowOfS3 = async () => (await health()).find(({ Name }) => Name === "s3");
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

const putBackDay = (at: string): Day => ({
  title: `a follower's disk is put back by 30 writes, and doctor is asked at ${at}`,
  covers: ["A disk that was put back"],
  machines: ["s1", "s2", "s3", "c1"],
  // A new leader would not know what s3 had acknowledged, so load must not cause an election.
  serverHcl: () => "performance { raft_multiplier = 10 }",
  happen: putBack,
  message: /^opened \S+: .*s3/,
  doctor: [at, new RegExp(LOST)],
  async mend(site) {
    for (const machine of site.machines.values()) await untilSays(site, machine, "proconsul doctor", LOST);
  },
  typeAt: () => "s3",
  fill: (site) => site.at("s3").dataDir,
  after: async (site) => assert.equal(await site.type(site.at("s3"), "proconsul kv get -stale later/29"), "30\n"),
});

export const DISK_DAYS: readonly Day[] = [putBackDay("s3"), putBackDay("s1")];
