// A small form of scripts/consul-round-trip.ts. It needs `consul` on the PATH.
import { test } from "node:test";
import { consulVersion, Lab } from "./lab.ts";
import { roundTrip } from "./round-trip.ts";

const skip = consulVersion() === null && "there is no consul on the PATH";

test("a datacenter migrates from a real Consul to Proconsul and back using snapshots", { skip }, async (t) => {
  const lab = new Lab();
  t.after(() => lab.remove());
  await roundTrip(lab, 2500, (line) => t.diagnostic(line));
});
