// Moves a datacenter from the `consul` on the PATH to Proconsul and back, by snapshots, and checks each stop.
//
//   node scripts/consul-round-trip.ts [--keys 50000]
import { parseArgs } from "node:util";
import { consulVersion, Lab } from "../test/features/migration/consul/lab.ts";
import { roundTrip } from "../test/features/migration/consul/round-trip.ts";
import { buildForAll } from "../test/support/built.ts";

const keys = Number(parseArgs({ options: { keys: { type: "string", default: "50000" } } }).values.keys);
if (!Number.isInteger(keys) || keys < 2) throw new Error("--keys must be a whole number, at least 2.");
const version = consulVersion();
if (version === null) throw new Error("There is no consul on the PATH.");
const lab = new Lab();
console.log(`Consul ${version}. After a failure, the logs stay in ${lab.path("")}.`);
await buildForAll();
await roundTrip(lab, keys, console.log);
await lab.remove();
