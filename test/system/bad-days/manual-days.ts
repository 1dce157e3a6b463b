// The days of recovery.md and troubleshooting.md that no other file has.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { spawn } from "node:child_process";
import type { Machine } from "../../features/setup/machines.ts";
import type { Day } from "./day.ts";
import type { Site } from "./site.ts";

const THREE = ["s1", "s2", "s3"];

/** Starts an agent that must refuse to run. */
async function refuses(site: Site, machine: Machine, message: RegExp): Promise<void> {
  site.start(machine);
  await machine.until(`it says ${message}`, () => message.test(machine.log));
  assert.notEqual(await machine.exitCode(), 0);
}

/** Does what the agent's last error advises. */
function typeAdvice(site: Site, machine: Machine): Promise<string> {
  const [, file] = /create an empty file (\S+) in its data directory/.exec(machine.log) ?? assert.fail(machine.log);
  return site.type(machine, `touch ${machine.dataDir}/${file}`);
}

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

function damageLog({ dataDir }: Machine): void {
  const path = join(
    dataDir,
    "raft",
    readdirSync(join(dataDir, "raft")).find((name) => name.endsWith(".log"))!,
  );
  writeFileSync(path, readFileSync(path).fill(0xff, 600, 640));
}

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
    serverHcl: () => 'server_rejoin_age_max = "168h"',
  },
  {
    title: "servers that a recovery has left out return",
    machines: THREE,
    async happen(site) {
      const [s1, s2, s3] = THREE.map((name) => site.at(name));
      await Promise.all([s1.kill(), s3.kill()]);
      await s2.until("the quorum is recovered", async () => {
        return (await s2.run(["operator", "raft", "recover"], { env: { CONSUL_HTTP_TOKEN: site.token } })).code === 0;
      });
      for (const machine of [s1, s3]) await refuses(site, machine, /This server was left out of its group/);
    },
    message: /^opened \S+: .*s[13]/,
    async mend(site) {
      for (const machine of [site.at("s1"), site.at("s3")]) {
        await typeAdvice(site, machine);
        await site.restart(machine);
      }
    },
  },
  {
    title: "a server has lost its log, and kept its ID",
    machines: THREE,
    async happen(site) {
      await site.at("s3").kill();
      await site.type(site.at("s3"), `rm -r ${site.at("s3").dataDir}/raft`);
      await site.restart(site.at("s3"));
    },
    message: /^opened \S+: .*s3/,
    async mend(site) {
      const s3 = site.at("s3");
      const advice = /remove it with \\?"(proconsul [^"\\]+)/;
      await s3.until("it advises its removal", () => advice.test(s3.log));
      await site.type(site.at("s1"), advice.exec(s3.log)![1]);
    },
  },
  {
    title: "a follower's disk fills up",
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
    mend: (site) => site.type(site.at("s3"), `rm -r ${site.at("s3").dataDir}/logs`),
  },
  {
    title: "another program has taken a client agent's port",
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
    machines: ["s1", "c1"],
    happen: (site) => site.type(site.at("c1"), "proconsul snapshot save a.snap; proconsul kv delete -recurse app/"),
    message: null,
    mend: (site) => site.type(site.at("c1"), "proconsul snapshot restore a.snap"),
  },
];
