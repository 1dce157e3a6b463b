// The days on which machines get new addresses.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Machine } from "../../features/init/machines.ts";
import type { Day } from "./day.ts";
import { untilWorks } from "./mishaps.ts";
import type { Site } from "./site.ts";

const THREE = ["s1", "s2", "s3"];
const gone = (name: string): RegExp =>
  new RegExp(`CRITICAL address: ${name} uses the address \\S+ which this machine no longer has`);

const doctor = (site: Site, machine: Machine): Promise<string> =>
  site.type(machine, `proconsul doctor -data-dir=${machine.dataDir} 2>&1 || true`);

/** Waits until DNS, Raft's configuration and a client agent's certificate have every machine's present address. */
async function untilFollowed(site: Site): Promise<void> {
  const s1 = site.at("s1");
  for (const machine of site.machines.values()) {
    const { name, host, dataDir } = machine;
    const dig = `dig +short @127.0.0.1 -p8600 ${name}.node.consul || true`;
    await s1.until(`DNS gives ${host}`, async () => (await site.type(s1, dig)) === `${host}\n`);
    await machine.until(`${name} is known at ${host}`, async () => {
      if (name.startsWith("s"))
        return (await s1.api("GET", "operator/raft/configuration", site.token)).text.includes(`"${host}:8300"`);
      const { chain } = JSON.parse(readFileSync(join(dataDir, "agent-certificate.json"), "utf8"));
      return new X509Certificate(chain).checkIP(host);
    });
  }
}

export const ADDRESS_DAYS: readonly Day[] = [
  {
    title: "a client agent gets a new address",
    machines: ["s1", "c1"],
    happen: (site) => site.move("c1"),
    message: /^opened address: DNS gives an address that c1 no longer has/,
    doctor: ["c1", gone("c1")],
    mend: async (site) => assert.match(await doctor(site, site.at("s1")), /CRITICAL other-agents: .*: c1\./),
    after: untilFollowed,
  },
  {
    title: "a follower gets a new address",
    machines: THREE,
    happen: (site) => site.move("s3"),
    message: /^opened \S+: .*s3/,
    doctor: ["s3", gone("s3")],
    after: untilFollowed,
  },
  {
    title: "the leader gets a new address",
    machines: THREE,
    async happen(site) {
      const s1 = site.at("s1");
      const { NodeID } = (await s1.api("GET", "agent/self", site.token)).json.Config;
      await s1.until("s1 leads", async () => {
        if ((await s1.api("GET", "status/leader", site.token)).json === `${s1.host}:8300`) return true;
        await s1.api("POST", `operator/raft/transfer-leader?id=${NodeID}`, site.token);
        return false;
      });
      site.move("s1");
      await untilWorks(
        site,
        site.at("s2"),
        'timeout 10 curl -sSf -X PUT -H "X-Consul-Token: $CONSUL_HTTP_TOKEN" localhost:8500/v1/kv/moved',
      );
    },
    message: /^opened \S+: .*s1/,
    doctor: ["s1", gone("s1")],
    after: untilFollowed,
  },
  {
    title: "the only server gets a new address",
    machines: ["s1", "c1"],
    happen: (site) => site.move("s1"),
    message: /^opened address: DNS gives an address that s1 no longer has/,
    doctor: ["s1", gone("s1")],
    after: untilFollowed,
  },
  {
    title: "a given address is gone, and the only machine restarts",
    machines: ["s1"],
    initFlags: ({ host }) => `-advertise=${host}`,
    happen(site) {
      site.move("s1");
      return site.restart(site.at("s1"));
    },
    message: /^opened address: DNS gives an address that s1 no longer has/,
    doctor: ["s1", gone("s1")],
    after: untilFollowed,
  },
  {
    title: "a bound address is gone",
    covers: ["this machine has no such address"],
    machines: ["s1", "c1"],
    initFlags: ({ host, name }) => (name === "c1" ? `-bind=${host}` : ""),
    happen: (site) => site.move("c1"),
    message: /^opened address: DNS gives an address that c1 no longer has/,
    doctor: ["c1", gone("c1")],
    async mend(site) {
      const c1 = site.at("c1");
      await c1.kill();
      site.start(c1);
      assert.notEqual(await c1.exitCode(), 0);
      await c1.until("it says what to do", () => /no such address; .* replace the old one/.test(c1.log));
    },
    after: untilFollowed,
  },
  {
    title: "an address behind NAT works, and then does not",
    machines: ["s1", "c1"],
    async happen(site) {
      const c1 = site.at("c1");
      const own = c1.host;
      // The machine takes packets for it, though no interface has it.
      const outer = own.replace(/\d+$/, "200");
      await site.type(
        c1,
        `ip route add local ${outer} dev lo; echo 'advertise_addr = "${outer}"' > ${c1.configDir}/nat.hcl`,
      );
      c1.host = outer;
      await site.restart(c1);
      await site.untilWhole();
      const report = await doctor(site, c1);
      assert.match(report, /Passed: [1-9]/);
      assert.doesNotMatch(report, /CRITICAL address/);
      await site.type(c1, `ip route del local ${outer} dev lo`);
      c1.host = own;
    },
    message: null,
    doctor: ["c1", /CRITICAL address: c1 .* other agents cannot reach/],
    after: untilFollowed,
  },
  {
    title: "all addresses change",
    machines: [...THREE, "c1"],
    async happen(site) {
      const all = [...site.machines.values()];
      await Promise.all(all.map((machine) => machine.kill()));
      for (const { name } of all) site.move(name);
      await Promise.all(all.map((machine) => site.restart(machine)));
    },
    message: /^opened leader:/,
    doctor: ["s2", /CRITICAL address: s2 has the new address .* If all addresses have changed/],
    fill: (site) => site.at("s1").host,
    async mend(site) {
      const others = [site.at("c1"), site.at("s3")];
      const reports = await Promise.all(others.map((machine) => doctor(site, machine)));
      for (const [at, report] of reports.entries()) {
        assert.match(report, /^CRITICAL address: .* If all addresses have changed/);
        for (const [, command] of report.split("\n\n")[0]!.matchAll(/^ +\$ (.*)$/gm))
          await site.type(others[at]!, command!.replace("<server address>", site.at("s1").host));
      }
    },
    after: untilFollowed,
  },
  {
    title: "a stale copy of a server starts at another address",
    covers: ["minority in name conflict resolution"],
    machines: THREE,
    spare: 1,
    async happen(site) {
      const s3 = site.at("s3");
      const copy = await site.add("s3");
      site.machines.set("s3", s3);
      s3.signal("SIGSTOP");
      await site
        .type(copy, `cp -a ${s3.dataDir} ${copy.dataDir}; cp -a ${s3.configDir}/. ${copy.configDir}`)
        .finally(() => s3.signal("SIGCONT"));
      // On a real machine of its own, the process that holds the lock would not exist.
      await site.type(copy, `rm ${copy.dataDir}/agent.lock.*`);
      await site.type(copy, `sed -i 's|${s3.dir}|${copy.dir}|' ${copy.configDir}/init.hcl`);
      await site.type(s3, "proconsul kv put after/copy 1");
      await untilWorks(site, s3, "proconsul kv get -stale after/copy");
      await site.untilWhole();
      site.start(copy);
      await copy.until("the copy gives up", () => /minority in name conflict/.test(copy.log));
      assert.notEqual(await copy.exitCode(), 0);
      await site.untilWhole();
      assert.doesNotMatch(s3.log, /minority in name conflict/);

      // While the original is off, the copy looks like a server that has moved. Only its log gives it away.
      await s3.kill();
      await site.restart(copy);
      const s1 = site.at("s1");
      await s1.until("the leader refuses the copy", () => /has lost its data/.test(s1.log + site.at("s2").log));
      await copy.kill();
    },
    message: /^opened \S+: .*s3/,
    mend: (site) => site.restart(site.at("s3")),
    after: untilFollowed,
  },
];
