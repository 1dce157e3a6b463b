// Measures for how long a client's writes stand still during `migrate switch` and `migrate back`. It starts one Consul
// server and three Proconsul servers. `consul` must be on the PATH.
//   node bench/migration.ts [keys = 50000] [rounds = 3]
import { Lab, type LabAgent } from "../test/features/migration/consul/lab.ts";
import { ROOT_TOKEN } from "../test/features/migration/consul/sample.ts";
import { buildForAll } from "../test/support/built.ts";

const [keys = 50_000, rounds = 3] = process.argv.slice(2).map(Number);
const TXN_KEYS = 64;
const Value = btoa("v".repeat(100));

async function measure(agent: LabAgent, step: string): Promise<void> {
  const run = { isOver: false };
  const outcome = agent.ask("PUT", `/v1/operator/migration/${step}?timeout=2m`).finally(() => (run.isOver = true));
  let slowestMs = 0;
  while (!run.isOver) {
    const startedMs = performance.now();
    await agent.ask("PUT", "/v1/kv/writer", String(startedMs));
    slowestMs = Math.max(slowestMs, performance.now() - startedMs);
  }
  const { HeldMs, Keys } = (await outcome) as { HeldMs: number; Keys: number };
  console.log(`${step}: ${Keys} keys, held for ${HeldMs} ms, slowest write ${Math.round(slowestMs)} ms`);
}

const lab = new Lab();
try {
  await buildForAll();
  const consul = await lab.server("consul", "old");
  for (let from = 0; from < keys; from += TXN_KEYS) {
    const set = (_: unknown, at: number): object => ({ KV: { Verb: "set", Key: `bench/${from + at}`, Value } });
    await consul.ask("PUT", "/v1/txn", Array.from({ length: Math.min(TXN_KEYS, keys - from) }, set));
  }
  const settings = {
    server: true,
    bootstrap_expect: 3,
    migration: { consul_address: consul.base, consul_token: ROOT_TOKEN },
  };
  const first = await lab.start("proconsul", "new1", settings);
  for (const name of ["new2", "new3"])
    await lab.start("proconsul", name, { ...settings, retry_join: [first.gossipAddress], retry_interval: "1s" });
  await first.ready();
  for (const step of ["copy", "front"]) await first.ask("PUT", `/v1/operator/migration/${step}`);
  for (let round = 0; round < rounds; round++) for (const step of ["switch", "back"]) await measure(first, step);
} finally {
  await lab.remove();
}
