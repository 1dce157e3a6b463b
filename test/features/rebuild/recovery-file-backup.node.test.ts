// A leader without the backup block, as after a recovery on a read replica, must not cost the archive's key.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import type { DoctorReport } from "../../../src/doctor/build-report.ts";
import { fingerprintOf, losesBackup, parseRecovery } from "../../../src/features/init/keys/recovery-file.ts";
import { KEY_A, KEY_B } from "../backup/support.ts";
import { Machine } from "../init/machines.ts";
import { datacenter } from "../init/secured.ts";

test("a new recovery file loses the backup only if it lacks the block or the old key", async (t) => {
  const base = parseRecovery((await (await datacenter(t, "init")).ok("PUT operator/recovery-file")).File);
  const settings = { to: "s3://b", every: "", snapshot_every: "", keep: "", verify: "" };
  const of = (keys: string[] | null) => ({ ...base, backup: keys && { settings, keys } });
  const cases: [saved: string[] | null, now: string[] | null, loses: boolean][] = [
    [null, null, false],
    [null, [KEY_A], false],
    [[], [KEY_A], false],
    [[KEY_A], [KEY_B, KEY_A], false],
    [[], null, true],
    [[KEY_A], null, true],
    [[KEY_A], [], true],
    [[KEY_A], [KEY_B], true],
  ];
  for (const [saved, now, loses] of cases)
    assert.equal(losesBackup(fingerprintOf(of(saved)), of(now)), loses, JSON.stringify([saved, now]));
});

test("`doctor` leads back to the archive and its key, and saving does not replace them", async (t) => {
  const s1 = await Machine.create(t, "s1");
  assert.equal((await s1.init()).code, 0);
  const { token, dir } = s1;
  const block = `${s1.configDir}/backup.hcl`;
  const key = `${dir}/backup.key`;
  const file = `${dir}/dc1.recovery`;
  const type = (line: string) => s1.run(line.split(" ").slice(1), { env: { CONSUL_HTTP_TOKEN: token } });
  const restart = async (): Promise<void> => {
    await s1.stop();
    s1.start();
    await s1.untilNodes(token, ["s1"]);
  };
  const status = async () => (await s1.api("GET", "operator/backup", token)).json;
  const findings = async () =>
    (JSON.parse((await type("proconsul doctor -format=json")).out) as DoctorReport).Findings.filter(({ Check }) =>
      ["backup", "recovery-file"].includes(Check),
    );
  mkdirSync(`${dir}/archive`);
  writeFileSync(key, KEY_A, { mode: 0o600 });
  writeFileSync(block, `backup {\n to = "file://${dir}/archive"\n key_file = "${key}"\n}\n`);
  await restart();
  await s1.until("the backup is stored", async () => (await status())?.LagMs === 0);
  const { KeyID, To } = await status();
  assert.equal((await type(`proconsul recovery-file save ${file}`)).code, 0);
  const saved = readFileSync(file, "utf8");

  for (const path of [block, key]) rmSync(path);
  await restart();
  const [backup, recovery] = await findings();
  assert.match(backup!.Remedy, /^Keep using that archive and its key/);
  assert.match(recovery!.Remedy, /^Keep that file/);
  assert.deepEqual(recovery!.Commands, backup!.Commands);
  const refused = await type(`proconsul recovery-file save ${file}`);
  assert.match(`${refused.code} ${refused.err}`, /^1 Nothing was saved/);
  assert.equal(readFileSync(file, "utf8"), saved);

  const get = backup!.Commands[0]!.replace("<recovery file>", file);
  writeFileSync(key, KEY_B);
  assert.match((await type(get)).err, /may hold another key/);
  rmSync(key);
  writeFileSync(block, (await type(get)).out);
  assert.equal(statSync(key).mode & 0o777, 0o600);
  await restart();
  await s1.until("the backup goes on", async () => (await status())?.LagMs === 0);
  const after = await status();
  assert.deepEqual([after.KeyID, after.To], [KeyID, To]);
  await s1.until("doctor is content", async () => (await findings()).length === 0);

  rmSync(block);
  await restart();
  assert.equal((await type(recovery!.Otherwise!.Commands[0]!)).code, 0);
  assert.equal((await s1.api("GET", "operator/recovery-file", token)).json.LosesBackup, false);
});
