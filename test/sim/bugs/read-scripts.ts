// Scripts about a deposed leader: its lease, its followers' promises, its reads and its blocking queries.
import type { SimAgent } from "../sim-agent.ts";
import type { Asked, Directed, Script } from "./script.ts";

const KEY = "/v1/kv/x";

/** The value that a read returned, or null. */
function shown({ reply }: Asked): string | null {
  if (reply === null || reply === undefined || reply.status !== 200) return null;
  const [row] = JSON.parse(reply.body) as [{ Value: string }];
  return atob(row.Value);
}

const indexOf = ({ reply }: Asked): number => Number(reply?.headers.get("x-consul-index") ?? 0);

/** A read that began after `new` was acknowledged must return `new` or fail. */
function judge(script: Script, reads: readonly Asked[], what: string): void {
  for (const read of reads)
    if (shown(read) === "old")
      script.world.found("current reads", `${what} shows what was overwritten before it began`);
}

export const leaderThaws: Directed = {
  name: "a paused leader gets a read after a new leader has written",
  async run(script) {
    const [a, ...others] = await script.settled();
    await script.done(a, "PUT", KEY, "old");
    const first = script.ask(a, "GET", KEY);
    await script.until(() => first.reply !== undefined, 1000);
    const waiting = script.ask(a, "GET", `${KEY}?index=${indexOf(first)}&wait=800ms`);
    // The first thing that it sees on resuming is the replies to its old heartbeats.
    const held: (() => void)[] = [];
    const release = script.rule({ held }, (_from, to, isReply) => to === a.host && isReply);
    await script.pass(150);
    a.freeze();
    release();
    await script.pass(10);
    for (const other of others) script.cut(other, a);
    const b = await script.leaderOf(others);
    if (b === null || !(await script.done(b, "PUT", KEY, "new"))) return false;
    const reads = [script.ask(a, "GET", KEY), script.ask(a, "GET", `${KEY}?consistent`)];
    await script.pass(20);
    a.thaw();
    await script.pass(30);
    reads.push(script.ask(a, "GET", KEY), script.ask(a, "GET", `${KEY}?consistent`));
    await script.pass(2000);
    judge(script, reads, "a read at a leader that was left behind");
    if (shown(waiting) === "old")
      script.world.found("lost wake-up", "a blocking query ends with what was overwritten while it waited");
    return true;
  },
};

const leaderIsolated: Directed = {
  name: "a partitioned leader gets reads for a long time",
  async run(script) {
    const [a, ...others] = await script.settled();
    await script.done(a, "PUT", KEY, "old");
    const first = script.ask(a, "GET", KEY);
    await script.until(() => first.reply !== undefined, 1000);
    const waiting = script.ask(a, "GET", `${KEY}?index=${indexOf(first)}&wait=5s`);
    const heal = script.part(a, others);
    const b = await script.leaderOf(others);
    if (b === null || !(await script.done(b, "PUT", KEY, "new"))) return false;
    const reads: Asked[] = [];
    for (let i = 0; i < 20; i += 1) {
      reads.push(script.ask(a, "GET", KEY), script.ask(a, "GET", `${KEY}?consistent`));
      await script.pass(500);
    }
    judge(script, reads, "a read at a leader that is cut off");
    if (shown(waiting) === "old")
      script.world.found("lost wake-up", "a blocking query ends with what was overwritten while it waited");
    heal();
    await script.pass(2000);
    return true;
  },
};

/** Waits until a server that has lost contact with the leader starts a pre-vote. */
function campaigns(script: Script, c: SimAgent): Promise<boolean> {
  return script.until(() => c.server?.raft.role === "pre-candidate", 20_000);
}

const promiseKept: Directed = {
  name: "a server loses the leader, and asks a follower that still hears it",
  async run(script) {
    const [a, , c] = await script.settled();
    const heal = script.part(a, [c]);
    const isComplete = await campaigns(script, c);
    await script.pass(3000);
    heal();
    await script.pass(1000);
    return isComplete;
  },
};

const promiseRemembered: Directed = {
  name: "a server loses the leader, and asks a follower that just restarted",
  async run(script) {
    let isComplete = false;
    for (let i = 0; i < 6 && script.world.violation === null; i += 1) {
      const [a, b, c] = await script.settled();
      const heal = [script.part(a, [c])];
      isComplete = await campaigns(script, c);
      // The leader's lease depends on b's replies.
      heal.push(script.cut(a, b, true));
      await script.restart(b);
      await script.pass(900);
      for (const end of heal) end();
      await script.pass(2000);
    }
    return isComplete;
  },
};

const transferUnheard: Directed = {
  name: "a leader does not hear that its leadership transfer succeeded",
  async run(script) {
    const [a, b, c] = await script.settled();
    await script.pass(1000);
    script.cut(b, a);
    script.cut(c, a);
    script.ask(a, "POST", `/v1/operator/raft/transfer-leader?id=${b.id}`);
    const isLed = await script.until(() => b.server?.raft.role === "leader", 300);
    await script.pass(600);
    return isLed;
  },
};

export const scripts: readonly Directed[] = [
  leaderThaws,
  leaderIsolated,
  promiseKept,
  promiseRemembered,
  transferUnheard,
];
