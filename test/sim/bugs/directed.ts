// Scripts that steer the cluster, step by step, into a state that triggers a specific bug. The real code must pass.
// With the bug planted, a checker or the script must catch it. `heartbeatRace` and `twoWriteVote` cover the two open
// bugs in Consul's own Raft.
import type { SimAgent } from "../sim-agent.ts";
import { scripts as agentScripts } from "./agent-scripts.ts";
import { scripts as federationScripts } from "./federation-scripts.ts";
import { scripts as groupScripts } from "./group-scripts.ts";
import { scripts as journalScripts } from "./journal-scripts.ts";
import { scripts as logScripts } from "./log-scripts.ts";
import { scripts as readScripts } from "./read-scripts.ts";
import type { Directed } from "./script.ts";
import { scripts as startScripts } from "./start-scripts.ts";

/**
 * hashicorp/raft #695: a heartbeat raises a follower's term while it is appending entries from the previous term, and
 * it acknowledges them. Here a leader is frozen while another is elected. It then resumes and sends its entry to one of
 * the new leader's followers.
 */
export const heartbeatRace: Directed = {
  name: "a leader is back, and a follower of the next one hears it",
  async run(script) {
    const { world } = script;
    const [a, ...others] = await script.settled();
    const cuts = others.map((other) => script.cut(other, a, true));
    a.freeze();
    const newLeader = (): SimAgent | undefined => others.find(({ server }) => server?.raft.role === "leader");
    // Both have the new term's first entry. The leader commits it, but the follower is not told.
    let isComplete = await script.until(() => {
      const term = newLeader()?.server?.raft.term;
      return term !== undefined && others.every(({ server }) => server?.raft.lastTerm === term);
    }, 10_000);
    const b = newLeader();
    if (b === undefined) return false;
    const c = others.find((other) => other !== b) as SimAgent;
    script.cut(b, c);
    isComplete &&= await script.until(() => {
      const raft = b.server?.raft;
      return raft !== undefined && raft.termAt(raft.commitIndex) === raft.term;
    }, 100);
    script.cut(c, b);
    script.cut(a, b);
    void a.request("PUT", "/v1/kv/x", "of the old term").catch(() => {});
    await script.pass(5);
    isComplete &&= a.server?.raft.role === "leader" && (b.server?.raft.term ?? 0) > a.server.raft.term;
    for (const end of cuts) end();
    script.cut(b, a);
    a.thaw();
    await script.pass(400);
    return isComplete && world.violation === null;
  },
};

const SLOW_ELECTION_MS = 4000;
const QUICK_ELECTION_MS = 500;

/**
 * hashicorp/raft #661: term and vote are separate writes. A server votes and crashes between them. After its restart,
 * another candidate asks for its vote in the same term.
 */
export const twoWriteVote: Directed = {
  name: "a server crashes while it votes, and is asked again in that term",
  settings: { electionTimeoutMs: SLOW_ELECTION_MS, syncMs: [30, 31] },
  async run(script) {
    const { world } = script;
    const [c, a, b] = await script.settled();
    script.part(a, [b]);
    c.crash();
    await script.pass(500);
    // c must not campaign. It also grants no vote until its lease promise expires.
    const quiet = [script.cut(c, a, true), script.cut(c, b, true)];
    const mute = script.cut(a, c);
    world.start(c);
    const isRole = (agent: SimAgent, role: string): boolean => agent.server?.raft.role === role;
    if (!(await script.until(() => isRole(b, "candidate"), 60_000))) return false;
    // Hold b's request in flight and freeze b, or it would soon start another term.
    const late = script.hold(b, c);
    if (!(await script.until(() => late.held.length > 0, 1000))) return false;
    b.freeze();
    const term = b.server?.raft.term;
    mute();
    for (const end of quiet) end();
    if (!(await script.until(() => isRole(a, "leader"), 60_000))) return false;
    const isRace = a.server?.raft.term === term;
    c.disk.faults.loses = true;
    script.part(a, [c]);
    // Restart c with a short timeout, so that it can vote again before b stops waiting for its reply.
    world.raftChanges = { electionTimeoutMs: QUICK_ELECTION_MS };
    await script.restart(c);
    await script.pass(QUICK_ELECTION_MS + 20);
    b.thaw();
    late.release();
    await script.pass(500);
    return isRace;
  },
};

/** The scripts that every bug hunt runs before trying random faults. */
const SCRIPTS: readonly Directed[] = [
  heartbeatRace,
  twoWriteVote,
  ...readScripts,
  ...startScripts,
  ...agentScripts,
  ...logScripts,
  ...groupScripts,
  ...federationScripts,
  ...journalScripts,
];

/** Selects the scripts for one datacenter, or those for several. */
export const scriptsFor = (datacenters: number): readonly Directed[] =>
  SCRIPTS.filter(({ settings }) => (settings?.datacenters ?? 1) > 1 === datacenters > 1);
