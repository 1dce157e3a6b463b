// Benchmarks groups of three durable servers in turn (see turns.ts), with the load on the same machine.
//   node bench/cluster/main.ts [--side "name=command" ...] [--runtimes node,bun] [--rounds 10]
//        [--only put-leader,failover] [--connections 64] [--profile folder] [--read-replica]
// A side is any command that accepts Consul's arguments, such as an older Proconsul or Consul itself. `--profile`
// saves a V8 profile of each Node server. `--read-replica` adds one to each group, with rows of its own. Needs wrk (a
// Debian package).
import { parseArgs } from "node:util";
import { wrk } from "../agent/load.ts";
import { sidesOf, TURN_FLAGS, Turns } from "../turns.ts";
import { Group } from "./group.ts";
import { ROWS } from "./rows.ts";

const { values: flags } = parseArgs({
  options: {
    ...TURN_FLAGS,
    connections: { type: "string", default: "64" },
    profile: { type: "string" },
    "read-replica": { type: "boolean", default: false },
  },
});
const wants = (row: string): boolean => flags.only === "" || flags.only.split(",").includes(row);
const cpuMs = ({ servers }: Group): number => servers.reduce((sum, server) => sum + server.cpuMs, 0);

const groups = new Map<string, Group>();
try {
  for (const [side, command] of sidesOf(flags))
    groups.set(side, await Group.start(side, command, { profiles: flags.profile, hasReplica: flags["read-replica"] }));
  const turns = new Turns(groups, Number(flags.rounds));
  await turns.once("start to the first write, ms", ({ startMs }) => startMs);
  for (const [row, { via, script }] of Object.entries(ROWS)) {
    if (!wants(row) || (via === "replica" && !flags["read-replica"])) continue;
    await turns.compare(async (group) => {
      const beforeMs = cpuMs(group);
      const leaderMs = group.leader.cpuMs;
      const startedMs = performance.now();
      const rate = await wrk(group[via]!.base, script, 1, { connections: Number(flags.connections), core: null });
      const microsEach = (usedMs: number): number => (usedMs / (performance.now() - startedMs) / rate) * 1e6;
      return {
        [row]: rate,
        "  CPU time of all servers, µs each": microsEach(cpuMs(group) - beforeMs),
        "  CPU time of the leader, µs each": microsEach(group.leader.cpuMs - leaderMs),
      };
    });
  }
  if (wants("failover")) await turns.once("kill -9 of the leader to a write, ms", (group) => group.failover());
} finally {
  for (const group of groups.values()) await group.stop();
}
