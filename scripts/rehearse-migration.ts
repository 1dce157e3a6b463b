// Rehearses a move from the `consul` on the PATH: over, back and over again, under load, while servers are killed.
// It fails if a promise to clients is broken, or if an undisturbed switch stops writes for longer than --pause-ms.
//
//   node scripts/rehearse-migration.ts [--agents 10] [--keys 50000] [--rounds 2] [--seed 1] [--pause-ms 3000]
import { parseArgs } from "node:util";
import { consulVersion, Lab } from "../test/features/migration/consul/lab.ts";
import { Rehearsal } from "../test/features/migration/consul/rehearsal.ts";
import { buildForAll } from "../test/support/built.ts";

const option = (fallback: number) => ({ type: "string", default: String(fallback) }) as const;
const { values } = parseArgs({
  options: { agents: option(10), keys: option(50_000), rounds: option(2), seed: option(1), "pause-ms": option(3000) },
});

function whole(name: keyof typeof values, min: number): number {
  const value = Number(values[name]);
  if (!Number.isInteger(value) || value < min) throw new Error(`--${name} must be a whole number, at least ${min}.`);
  return value;
}

const sizes = {
  agents: whole("agents", 1),
  keys: whole("keys", 1),
  rounds: whole("rounds", 0),
  seed: whole("seed", 0),
};
const pauseMaxMs = whole("pause-ms", 1);
const version = consulVersion();
if (version === null) throw new Error("There is no consul on the PATH.");
const lab = new Lab();
console.log(`Consul ${version}. After a failure, the logs stay in ${lab.path("")}.`);
await buildForAll();
const pauseMs = Math.round(await new Rehearsal(lab, { ...sizes, print: console.log }).run());
console.log(`Writes stood still for at most ${pauseMs} ms at a switch. The limit is ${pauseMaxMs} ms.`);
await (pauseMs > pauseMaxMs ? lab.stop() : lab.remove());
process.exitCode = pauseMs > pauseMaxMs ? 1 : 0;
