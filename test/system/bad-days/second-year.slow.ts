// A datacenter from `init` outlives its machines, its addresses and at last all of its servers, by the steps of
// cluster.md and recovery.md. After each stage, every agent gives an app's key and its DNS answer, and a second
// datacenter and a Worker are still joined.
import { addDatacenters, publicAuthority } from "./other-datacenters.ts";
import assert from "node:assert/strict";
import { test } from "node:test";
import { whyNoNetwork } from "../clusters/network.ts";
import { configure } from "./mishaps.ts";
import { backupHcl } from "./rebuild-days.ts";
import { Site } from "./site.ts";

const FIRST = ["s1", "s2", "s3", "c1"];

// Each running agent has one.
process.setMaxListeners(50);

/** Starts a successor, waits for its vote, and retires the old machine. */
async function replace(site: Site, old: string, next: string, how: "leave" | "crash"): Promise<void> {
  await site.join(await site.add(next));
  await site.untilWhole();
  if (how === "leave") {
    await site.type(site.at(old), "proconsul leave");
    await site.at(old).exitCode();
  }
  await site.lose(old);
  if (how === "crash") {
    await site.at(next).untilNodes(site.token, [...site.machines.keys()]);
    await site.type(site.at(next), `proconsul force-leave ${old}`);
  }
  await site.untilWhole();
}

test(
  "an app's keys and DNS answers outlive every machine, every address and the loss of all servers",
  { skip: whyNoNetwork() ?? false },
  async (t) => {
    let hasBackupBlock = true;
    const serverHcl = (site: Site): string => (hasBackupBlock ? backupHcl(site) : "");
    const authority = publicAuthority(t);
    const site = await Site.create(t, { machines: FIRST, spare: 15, serverHcl, environment: [authority.variable] });
    const others = await addDatacenters(t, site, authority);
    const file = `${site.shared}/dc1.recovery`;
    const written: string[] = [];
    /** Each stage leaves a key, and finds those of all earlier ones. */
    const survived = async (stage: string): Promise<void> => {
      await site.untilWhole();
      await site.untilServing();
      await site.type([...site.machines.values()].at(-1)!, `proconsul kv put stages/${stage} done`);
      written.push(`stages/${stage}`);
      for (const machine of site.machines.values())
        await machine.until(`${machine.name} has ${written}`, async () => {
          return (await machine.api("GET", "kv/stages/?keys", site.token)).json?.join() === written.toSorted().join();
        });
      await others.work([...site.machines.values()].find(({ name }) => name.startsWith("c"))!);
      t.diagnostic(`${stage} after ${Math.round(process.uptime())} s`);
    };
    await survived("founded");
    for (const server of [others.dc2[1]!, site.at("s2"), others.dc2[2]!, site.at("s3")]) {
      await others.letLead(server);
      await survived(`${server.name}-leads`);
    }
    // The file of the first day must do at the end.
    await site.type(site.at("c1"), `proconsul recovery-file save ${file}`);

    for (const n of [1, 2, 3]) await replace(site, `s${n}`, `s${n + 3}`, "leave");
    // No server that it was set up with is left.
    await site.restart(site.at("c1"));
    await survived("new-servers");
    await replace(site, "c1", "c2", "leave");
    await survived("replaced-once");

    await replace(site, "c2", "c3", "crash");
    for (const n of [4, 5, 6]) await replace(site, `s${n}`, `s${n + 3}`, n === 5 ? "crash" : "leave");
    await survived("replaced-twice");

    const all = [...site.machines.values()];
    await Promise.all(all.map((machine) => machine.kill()));
    for (const { name } of all) site.move(name);
    const first = site.at("s7");
    for (const machine of all) {
      if (machine !== first) configure(machine, `retry_join = ["${first.host}"]`);
      site.start(machine);
    }
    await survived("moved");

    await site.at("s7").until("the archive is up to date", async () => {
      return (await site.at("s7").api("GET", "operator/backup", site.token)).json?.LagMs === 0;
    });
    await Promise.all(["s7", "s8", "s9"].map((name) => site.lose(name)));
    // The file has it.
    hasBackupBlock = false;
    const rebuilt = await site.add("s10");
    await site.type(
      rebuilt,
      `proconsul init ${site.placeFlags(rebuilt)} -rebuild=${file}; systemctl enable --now proconsul`,
    );
    await survived("rebuilt");
    hasBackupBlock = true;
    for (const name of ["s11", "s12"]) await site.join(await site.add(name), rebuilt);
    await survived("three-again");
    assert.deepEqual([...site.machines.keys()], ["c3", "s10", "s11", "s12"]);
  },
);
