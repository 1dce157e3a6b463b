// The days of recovery.md and troubleshooting.md that no other file has.
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { Machine } from "../../features/init/machines.ts";
import type { Day } from "./day.ts";
import { byHand, configure, damageLog, refuses, typeAdvice, untilLeader } from "./mishaps.ts";
import type { Site } from "./site.ts";

const THREE = ["s1", "s2", "s3"];

/** A day on which s1, which has no `retry_join`, cannot start. `doctor` at another server names it. */
const firstServerStops = (title: string, harm: (s1: Machine, site: Site) => unknown, message: RegExp): Day => ({
  title,
  machines: THREE,
  async happen(site) {
    await site.at("s1").kill();
    await harm(site.at("s1"), site);
    await refuses(site, site.at("s1"), message);
  },
  message: /^opened \S+: .*s1/,
  doctor: ["s2", /CRITICAL failure-tolerance: .*s1/],
  mend: (site) => typeAdvice(site, site.at("s1")),
  typeAt: () => "s1",
});

const CONSUL_SNAPSHOT = fileURLToPath(new URL("../../features/migration/consul/recorded/1.7.3.snap", import.meta.url));

export const MANUAL_DAYS: readonly Day[] = [
  {
    title: "one of three servers crashes",
    machines: THREE,
    happen: (site) => site.at("s3").kill(),
    message: /^opened \S+: .*s3/,
    doctor: ["s1", /CRITICAL failure-tolerance: .*s3/],
    typeAt: () => "s3",
  },
  firstServerStops("a server's log is damaged", damageLog, /The Raft log is damaged/),
  {
    ...firstServerStops(
      "a server was down for too long",
      ({ dataDir }) => writeFileSync(join(dataDir, "server_metadata.json"), '{"last_seen_unix":1}'),
      /refusing to rejoin/,
    ),
    covers: ["refusing to rejoin"],
    serverHcl: () => 'server_rejoin_age_max = "168h"',
  },
  {
    title: "servers that a recovery has left out return",
    covers: ["This server was left out of its group", "A lost quorum"],
    machines: THREE,
    async happen(site) {
      const [s1, s2, s3] = THREE.map((name) => site.at(name));
      await Promise.all([s1.kill(), s3.kill()]);
      await s2.until("the quorum is recovered", async () => {
        return (await s2.run(["operator", "raft", "recover"], { env: { CONSUL_HTTP_TOKEN: site.token } })).code === 0;
      });
      for (const machine of [s1, s3]) await refuses(site, machine, /This server was left out of its group/);
      await s2.until("they have left the catalog", async () => {
        return (await s2.api("GET", "catalog/service/consul", site.token)).json?.length === 1;
      });
    },
    message: null,
    async mend(site) {
      for (const machine of [site.at("s1"), site.at("s3")]) {
        await typeAdvice(site, machine);
        await site.restart(machine);
      }
    },
  },
  {
    title: "a server has lost its log, and kept its ID",
    covers: ["a server has lost its data"],
    machines: THREE,
    async happen(site) {
      await site.at("s3").kill();
      await site.type(site.at("s3"), `rm -r ${site.at("s3").dataDir}/raft`);
      await site.restart(site.at("s3"));
    },
    message: /^opened \S+: .*s3/,
    doctor: ["s3", /CRITICAL lost-log: s3 has lost its Raft log/],
    mend: async (site) =>
      assert.match(
        await site.type(site.at("s1"), "proconsul doctor || true"),
        /Not healthy: s3\.\n.*\n +\$ proconsul doctor\n/,
      ),
  },
  {
    title: "a follower's disk fills up",
    covers: ["A full disk"],
    machines: THREE,
    smallDisks: true,
    async happen(site) {
      const s3 = site.at("s3");
      await site.type(s3, `mkdir ${s3.dataDir}/logs; cat /dev/zero > ${s3.dataDir}/logs/big || true`);
      await site.type(
        site.at("s1"),
        "for n in $(seq 12); do head -c 400000 /dev/urandom | proconsul kv put big -; done",
      );
    },
    message: /^opened \S+: .*s3/,
    doctor: ["s3", /CRITICAL disk: .* of its space/],
    // The small disk had no room for the older versions of that key.
    leaves: ["history"],
    mend: (site) => site.type(site.at("s3"), `rm -r ${site.at("s3").dataDir}/logs`),
  },
  {
    title: "another program has taken a client agent's port",
    covers: ["the port is in use"],
    machines: ["s1", "c1"],
    async happen(site) {
      const c1 = site.at("c1");
      await c1.kill();
      const [program, ...words] = c1.wrapper;
      // It ends when the first connection comes.
      const listen = 'net.createServer(() => process.exit()).listen(8500, () => console.log("up"))';
      await once(
        spawn(program, [...words, process.execPath, "-e", `${listen}; process.stdin.resume().on("end", process.exit)`])
          .stdout,
        "data",
      );
      await refuses(site, c1, /the port is in use/);
    },
    message: /^opened c1: /,
    async mend(site) {
      await site.at("c1").api("GET", "status/leader", "");
      await site.restart(site.at("c1"));
    },
  },
  {
    title: "keys are deleted by mistake, and a snapshot is restored",
    covers: ["Restore a snapshot", "Restore a snapshot of Consul", "Save a snapshot for Consul"],
    machines: ["s1", "c1"],
    happen: (site) => site.type(site.at("c1"), "proconsul snapshot save a.snap; proconsul kv delete -recurse app/"),
    message: null,
    mend: (site) => site.type(site.at("c1"), "proconsul snapshot inspect a.snap; proconsul snapshot restore a.snap"),
    spare: 1,
    // The round trip with a running Consul is in features/migration/consul/round-trip.slow.ts.
    async after(site) {
      const next = await byHand(site, "next");
      const type = (line: string): Promise<string> => site.type(next, line);
      configure(next, "server = true\nbootstrap = true");
      await site.restart(next);
      await untilLeader(next);
      await type(`cp ${CONSUL_SNAPSHOT} consul.snap; proconsul snapshot restore consul.snap`);
      const keys = await type("proconsul kv export");
      assert.notDeepEqual(JSON.parse(keys), []);
      await type("proconsul snapshot save -format=consul -base=consul.snap back.snap");
      await type("proconsul kv delete -recurse -all; proconsul snapshot restore back.snap");
      assert.equal(await type("proconsul kv export"), keys);
      await next.kill();
    },
  },
  {
    title: "the quorum is lost, the survivor restarts, and peers.json recovers it",
    covers: ["After a restart", "With peers.json"],
    machines: THREE,
    happen: (site) => Promise.all(["s2", "s3"].map((name) => site.lose(name))),
    message: /^opened leader:/,
    async mend(site) {
      const s1 = site.at("s1");
      await site.restart(s1);
      assert.match(await site.type(s1, "proconsul members 2>&1 || true"), /initial_management/);
      configure(s1, `acl { tokens { initial_management = "${site.token}" } }`);
      await site.restart(s1);
      const stale = await s1.api("GET", "kv/app/colour?stale", site.token);
      assert.match(`${stale.status} ${stale.text}`, /^500 No cluster leader/);
      assert.match(await site.type(s1, "proconsul members; proconsul operator raft list-peers -stale"), /s1/);
      await s1.stop();
      const id = readFileSync(join(s1.dataDir, "node-id"), "utf8").trim();
      const file = join(s1.dataDir, "raft", "peers.json");
      writeFileSync(file, JSON.stringify([{ id, address: `${s1.host}:8300` }]));
      await site.restart(s1);
      await site.untilServing();
      await s1.until("it deletes the file", () => !existsSync(file));
      for (const Node of ["s2", "s3"]) await s1.api("PUT", "catalog/deregister", site.token, { Node });
    },
    leaves: ["failure-tolerance"],
  },
];
