// The days on which every server is lost, or a restore brings back a machine that is gone.
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import type { Day } from "./day.ts";
import type { Site } from "./site.ts";

const KEY = btoa("a backup key of thirty-two bytes");

/** A `backup` block whose archive and key outlive the machines. */
export function backupHcl({ shared }: Site): string {
  writeFileSync(`${shared}/backup.key`, KEY);
  return `backup {\n to = "file://${shared}/archive"\n every = "100ms"\n key_file = "${shared}/backup.key"\n}\n`;
}

/** Runs a command that must fail, and returns what it said. */
const refusal = (site: Site, at: string, line: string): Promise<string> =>
  site.type(site.at(at), `if ${line} 2>&1; then exit 1; fi`);

const rootOf = async (site: Site, at: string): Promise<string> =>
  (await site.at(at).api("GET", "connect/ca/roots", site.token)).json?.ActiveRootID;

export const REBUILD_DAYS: readonly Day[] = [
  {
    title: "the only server is lost, and rebuilt from the archive at a new address",
    covers: ["Rebuild after losing every server"],
    machines: ["s1", "c1"],
    spare: 2,
    message: null,
    async happen(site) {
      const old = site.at("s1");
      const file = `${site.shared}/dc1.recovery`;
      // Only this server has the block, so the next one must get it from the file.
      writeFileSync(`${old.configDir}/backup.hcl`, backupHcl(site));
      await site.restart(old);
      await site.untilServing();
      await site.type(site.at("c1"), `proconsul recovery-file save ${file}`);
      assert.equal(statSync(file).mode & 0o777, 0o600);
      // The first request makes the CA.
      assert.ok(await rootOf(site, "s1"));
      await old.until("the archive is up to date", async () => {
        return (await old.api("GET", "operator/backup", site.token)).json?.LagMs === 0;
      });
    },
    async mend(site) {
      const old = site.at("s1");
      const file = `${site.shared}/dc1.recovery`;
      const root = await rootOf(site, "s1");
      const { Timeline } = (await old.api("GET", "operator/backup", site.token)).json;
      await site.lose("s1");
      const next = await site.add("s2");
      const init = `proconsul init ${site.placeFlags(next)} -rebuild=${file}`;
      assert.match(await refusal(site, "s2", `${init} -from=file://${site.shared}/none`), /there is no backup/);
      assert.match(await refusal(site, "s2", `${init} -node=c1`), /choose another name/);
      assert.equal(existsSync(next.dataDir), false);
      await site.type(next, init);
      // As if it had been killed just before its end.
      writeFileSync(`${next.dataDir}/init-unfinished`, "");
      await site.type(next, init);
      site.start(next);
      await site.untilWhole();
      assert.equal(await rootOf(site, "s2"), root);
      assert.match((await site.at("c1").api("GET", "agent/connect/ca/leaf/app", site.token)).json.CertPEM, /BEGIN/);
      const own = readFileSync(`${next.dataDir}/management.token`, "utf8").trim();
      await next.until("backups go on, in a new timeline", async () => {
        const { json } = await next.api("GET", "operator/backup", own);
        return json?.LagMs === 0 && json.Timeline !== Timeline;
      });
      assert.ok(readdirSync(`${site.shared}/archive/dc1`).includes(Timeline));

      site.start(old);
      await old.until("the old server is refused", () => /'s1' is in a different cluster/.test(site.at("c1").log));
      await site.untilWhole();
      await site.untilServing();
      assert.equal((await site.at("c1").api("GET", "status/leader", site.token)).json, `${next.host}:8300`);
      await old.kill();
      assert.doesNotMatch(await site.type(site.at("c1"), "proconsul doctor || true"), /recovery-file/);
    },
    async after(site) {
      await site.join(await site.add("s1"));
      await site.untilWhole();
    },
  },
  {
    title: "after a lock-out the recovery file is outdated, and the new one rebuilds from a snapshot",
    machines: ["s1", "c1"],
    spare: 1,
    message: null,
    async happen(site) {
      const save = `proconsul recovery-file save ${site.shared}`;
      await site.type(site.at("s1"), `${save}/old; proconsul authority replace`);
      assert.match(
        await site.type(site.at("c1"), "proconsul doctor || true"),
        /outdated.*the agent CA, the gossip key/,
      );
      for (const machine of site.machines.values())
        await site.type(
          machine,
          `proconsul authority show -out=${machine.configDir}/tls/agent-ca.pem; proconsul reload`,
        );
      await site.type(site.at("s1"), `${save}/new; proconsul snapshot save ${site.shared}/snap`);
    },
    async mend(site) {
      await site.lose("s1");
      const next = await site.add("s1");
      const init = `proconsul init ${site.placeFlags(next)} -snapshot=${site.shared}/snap -rebuild=${site.shared}`;
      assert.match(await refusal(site, "s1", `${init}/old`), /A newer recovery file was saved/);
      await site.type(next, `${init}/new`);
      site.start(next);
    },
  },
  {
    title: "after a restore, a machine joins under its old name",
    machines: ["s1", "c1"],
    spare: 1,
    message: null,
    async happen(site) {
      const server = site.at("s1");
      const invitation = (await site.type(server, "proconsul invite create")).trim();
      const join = `proconsul init -join=${invitation} -node=c1 -config-dir=twin/etc -data-dir=twin/data`;
      assert.match(await refusal(site, "s1", join), /is taken.*A running agent/);
      await site.type(server, `proconsul snapshot save ${site.shared}/snap`);
      await site.type(site.at("c1"), "proconsul leave");
      await site.lose("c1");
      await site.type(server, "proconsul force-leave -prune c1");
      await server.until("c1 is no member", async () => !/^c1 /m.test(await site.type(server, "proconsul members")));
      await site.type(server, `proconsul snapshot restore ${site.shared}/snap`);
      assert.match(await site.type(server, "proconsul catalog nodes"), /^c1 /m);
      // It joined less than an hour ago.
      const [, command] = /join again:\n +(proconsul invite delete .*)\n$/.exec(await refusal(site, "s1", join))!;
      await site.type(server, command!);
      await site.join(await site.add("c1"));
    },
  },
];
