// What 0.8.0 makes by default. The witness is upgraded last.
// Runner: 1 core
import { test } from "node:test";
import { upgradeWholeDatacenter } from "./whole-datacenter.ts";

test("a datacenter of 0.8.0 in format 6 is upgraded under writes, and goes back", (t) =>
  upgradeWholeDatacenter(t, { by: "init", isHeld: false }, ["replica", "s1", "s2", "witness"]));
