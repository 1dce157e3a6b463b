// Benchmarks groups of three durable servers in turn (see turns.ts), with the load on the same machine.
//   node bench/cluster/main.ts [--side "name=command" ...] [--runtimes node,bun] [--rounds 10]
//        [--only put-leader,failover] [--connections 64] [--profile folder]
// A side is any command that accepts Consul's arguments, such as an older Proconsul or Consul itself. `--profile`
// saves a V8 profile of each Node server. Needs wrk (a Debian package).
import { parseArgs } from "node:util";
import { wrk } from "../agent/load.ts";
import { sidesOf, TURN_FLAGS, Turns } from "../turns.ts";
import { Group } from "./group.ts";
import { ROWS } from "./rows.ts";

const { values: flags } = parseArgs({
  options: { ...TURN_FLAGS, connections: { type: "string", default: "64" }, profile: { type: "string" } },
});
const wants = (row: string): boolean => flags.only === "" || flags.only.split(",").includes(row);
const cpuMs = ({ servers }: Group): number => servers.reduce((sum, server) => sum + server.cpuMs, 0);

const groups = new Map<string, Group>();
try {
  for (const [side, command] of sidesOf(flags)) groups.set(side, await Group.start(side, command, flags.profile));
  const turns = new Turns(groups, Number(flags.rounds));
  await turns.once("start to the first write, ms", ({ startMs }) => startMs);
  for (const [row, { via, script }] of Object.entries(ROWS)) {
    if (!wants(row)) continue;
    await turns.compare(async (group) => {
      const [beforeMs, startedMs] = [cpuMs(group), performance.now()];
      const rate = await wrk(group[via].base, script, 1, { connections: Number(flags.connections), core: null });
      const busyCores = (cpuMs(group) - beforeMs) / (performance.now() - startedMs);
      return { [row]: rate, "  CPU time of all servers, µs each": (busyCores / rate) * 1e6 };
    });
  }
  if (wants("failover")) await turns.once("kill -9 of the leader to a write, ms", (group) => group.failover());
} finally {
  for (const group of groups.values()) await group.stop();
}
