// Changes to a running group: servers join and leave, leadership is transferred, and followers fall so far behind that
// they need a snapshot.
import { CLIENT_HOST } from "../network.ts";
import { ask } from "../operator.ts";
import type { SimAgent } from "../sim-agent.ts";
import { pick } from "../streams.ts";
import type { World } from "../world.ts";
import { type FaultKind, victim } from "./fault-kind.ts";

/** The maximum group size. */
const SERVERS_MAX = 7;

const ordinary = ({ servers }: World): SimAgent[] => servers.filter(({ isReadReplica }) => !isReadReplica);

export const groupFaults: readonly FaultKind[] = [
  {
    name: "member-add",
    what: "a server joins",
    everyMs: 40_000,
    lastsMs: [1, 1],
    begin(world) {
      if (ordinary(world).length >= Math.min(SERVERS_MAX, world.scenario.servers + 2)) return null;
      world.fire("member-add");
      const fresh = world.add("server");
      world.trace(`${fresh.name} joins`);
      world.start(fresh);
      return null;
    },
  },
  {
    name: "member-remove",
    what: "a server is removed from the group and stopped",
    everyMs: 40_000,
    lastsMs: [1, 1],
    begin(world, random) {
      const agent = victim(world, random);
      const { maySpare } = world.operator;
      const voters = world.group.servers.filter(({ voter }) => voter).length;
      if (agent === null || agent.retired || !maySpare || voters <= 3) return null;
      world.fire("member-remove");
      world.operator.retire(agent);
      return null;
    },
  },
  {
    name: "member-replace",
    what: "a server is stopped for good and another one takes its place",
    everyMs: 40_000,
    lastsMs: [1, 1],
    begin(world, random) {
      const agent = victim(world, random);
      if (agent === null || agent.retired || !world.operator.maySpare) return null;
      world.fire("member-replace");
      world.operator.replace(agent);
      return null;
    },
  },
  {
    name: "role-change",
    what: "a server restarts as a read replica, or a read replica as an ordinary server",
    isReadReplica: true,
    everyMs: 20_000,
    lastsMs: [50, 4000],
    begin(world, random, { forMs }) {
      const agent = victim(world, random);
      if (agent === null || agent.retired || agent.isReleased || agent.departing || agent.disk.isLost) return null;
      if (!world.operator.isIdle || (!agent.isReadReplica && ordinary(world).length <= 2)) return null;
      world.fire("role-change");
      world.crash(agent, forMs);
      agent.isReadReplica = !agent.isReadReplica;
      world.trace(`${agent.name} becomes ${agent.isReadReplica ? "a read replica" : "an ordinary server"}`);
      return null;
    },
  },
  {
    name: "leadership-transfer",
    what: "an operator hands leadership to another server",
    everyMs: 20_000,
    lastsMs: [1, 1],
    begin(world, random) {
      const { running, leader } = world;
      if (running.length === 0) return null;
      const others = running.filter((agent) => agent !== leader);
      const to = others.length === 0 || random.below(3) === 0 ? "" : `?id=${pick(random, others).id}`;
      const target = `/v1/operator/raft/transfer-leader${to}`;
      void ask(world, pick(random, running), "POST", target).then((reply) => {
        world.trace(`transfer of leadership: ${reply?.status ?? "no answer"} ${reply?.body ?? ""}`);
        if (reply?.status === 200) world.fire("leadership-transfer");
      });
      return null;
    },
  },
  {
    name: "snapshot-lag",
    what: "a follower hears nothing until the log it needs is gone",
    everyMs: 30_000,
    lastsMs: [5000, 20_000],
    begin(world, random) {
      const followers = world.running.filter((agent) => agent !== world.leader);
      if (followers.length === 0) return null;
      const { host } = pick(random, followers);
      return world.network.add({
        kind: "snapshot-lag",
        loss: 1,
        applies: (from, to) => (from === host || to === host) && from !== CLIENT_HOST && to !== CLIENT_HOST,
      });
    },
  },
];
