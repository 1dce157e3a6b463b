// The newest format of 0.7.0. The read replica is upgraded last.
// Runner: 1 core
import { test } from "node:test";
import { upgradeWholeDatacenter } from "./whole-datacenter.ts";

test("a datacenter of 0.7.0 in format 5 is upgraded under writes, and then rises by itself", (t) =>
  upgradeWholeDatacenter(t, 5, ["s1", "witness", "s2", "replica"]));
