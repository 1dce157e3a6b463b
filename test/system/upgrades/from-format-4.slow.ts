// The format of a datacenter from `init`. The witness is upgraded last.
// Runner: 1 core, every change
import { test } from "node:test";
import { upgradeWholeDatacenter } from "./whole-datacenter.ts";

test("a datacenter of 0.7.0 in format 4 is upgraded under writes, and then rises by itself", (t) =>
  upgradeWholeDatacenter(t, 4, ["s1", "s2", "replica", "witness"]));
