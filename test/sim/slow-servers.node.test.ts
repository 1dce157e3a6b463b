// Whole agents with the default timings keep a slow leader, and replace a dead one. Virtual time excludes machine noise.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../src/util/random.ts";
import { type Directed, runScript, type Script } from "./bugs/script.ts";
import { starve } from "./faults/process-faults.ts";
import type { SimAgent } from "./sim-agent.ts";

const SEEDS = [1, 2, 3];
const DEFAULTS = { electionTimeoutMs: 500, patience: 10, gossipStretch: 10 };

type Run = (script: Script, servers: Awaited<ReturnType<Script["settled"]>>, seed: number) => Promise<void>;

function scripted(name: string, run: Run, settings: Directed["settings"] = {}): void {
  test(`simulator: ${name}`, async () => {
    for (const seed of SEEDS) {
      const whole = async (script: Script) => (await run(script, await script.settled(), seed), true);
      const { violation } = await runScript({ name, settings: { ...DEFAULTS, ...settings }, run: whole }, seed);
      assert.equal(violation, null, violation?.message);
    }
  });
}

const termOf = ({ server }: SimAgent): number => server!.raft.term;

scripted("a leader that is paused for 4 s keeps the lead, and a write waits for it", async (script, [a, b]) => {
  const term = termOf(a);
  a.freeze();
  const write = script.ask(b, "PUT", "/v1/kv/a", "1");
  await script.pass(4000);
  a.thaw();
  await script.pass(3000);
  assert.deepEqual([script.world.leader?.name, termOf(a), write.reply?.status], [a.name, term, 200]);
});

scripted("a follower names its stalled leader in the log, once a minute", async (script, [a, b]) => {
  const warnings = () => b.log.filter(({ message }) => message.startsWith("a server seems slow"));
  for (const [calmMs, count] of [
    [0, 1],
    [3000, 1],
    [60_000, 2],
  ] as const) {
    await script.pass(calmMs);
    a.freeze();
    await script.pass(2000);
    a.thaw();
    assert.equal(warnings().length, count);
  }
  assert.equal(warnings()[0]?.fields?.["name"], a.name);
});

scripted("a leader keeps the lead while both followers are paused for 4 s", async (script, [a, b, c]) => {
  const term = termOf(a);
  for (const each of [b, c]) each.freeze();
  await script.pass(4000);
  for (const each of [b, c]) each.thaw();
  await script.pass(3000);
  assert.deepEqual([script.world.leader?.name, termOf(a)], [a.name, term]);
});

scripted("a leader keeps the lead when all servers are paused for a minute", async (script, servers) => {
  const term = termOf(servers[0]);
  for (const each of servers) each.freeze();
  await script.pass(60_000);
  for (const each of servers) each.thaw();
  await script.pass(3000);
  assert.deepEqual([script.world.leader?.name, termOf(servers[0])], [servers[0].name, term]);
});

for (const servers of [3, 5])
  scripted(
    `${servers} servers that all stall for up to 1.5 s, again and again, keep their leader and take writes`,
    async (script, all, seed) => {
      const term = termOf(all[0]);
      const ends = all.map((each, at) => starve(script.world, each, new Random(10 * seed + at), 1500));
      for (let n = 0; n < 10; n += 1) {
        const write = script.ask(all[0], "PUT", "/v1/kv/a", `${n}`);
        await script.until(() => write.reply !== undefined, 20_000);
        assert.equal(write.reply?.status, 200);
        await script.pass(3000);
      }
      for (const end of ends) end();
      assert.deepEqual([script.world.leader?.name, termOf(all[0])], [all[0].name, term]);
    },
    { servers },
  );

scripted("a leader keeps the lead if every reply takes 700 ms", async (script, [a]) => {
  const term = termOf(a);
  script.rule({ delayMs: () => 700 }, (_from, _to, isReply, path) => isReply && path.startsWith("/raft/"));
  await script.pass(20_000);
  assert.deepEqual([script.world.leader?.name, termOf(a)], [a.name, term]);
});

const LOSSES: readonly [string, number, (script: Script, leader: SimAgent, others: SimAgent[]) => unknown][] = [
  ["stays paused", 6000, (_script, leader) => leader.freeze()],
  ["is killed", 1300, (_script, leader) => leader.crash()],
  ["is killed and starts again at once", 1500, (script, leader) => script.restart(leader)],
  ["is cut off", 1300, (script, leader, others) => script.part(leader, others)],
  ["can take calls but make none", 2000, (script, leader, others) => others.map((to) => script.cut(leader, to, true))],
];

for (const [what, withinMs, lose] of LOSSES)
  scripted(`a leader that ${what} is replaced within ${withinMs} ms`, async (script, [a, ...others]) => {
    const term = termOf(a);
    const startMs = script.world.now;
    await lose(script, a, others);
    const isReplaced = () => [a, ...others].some((each) => each.server?.leading === true && termOf(each) > term);
    assert.ok(await script.until(isReplaced, withinMs - (script.world.now - startMs)));
  });
