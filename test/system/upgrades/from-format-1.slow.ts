// The format of a datacenter without ACLs that has used no newer feature. A voter is upgraded last.
// Runner: 1 core
import { test } from "node:test";
import { upgradeWholeDatacenter } from "./whole-datacenter.ts";

test("a datacenter of 0.7.0 in format 1 is upgraded under writes, and then rises by itself", (t) =>
  upgradeWholeDatacenter(t, 1, ["witness", "replica", "s1", "s2"]));
