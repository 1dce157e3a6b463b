// A voter is upgraded last, so it holds the format alone.
// Runner: 1 core
import { test } from "node:test";
import { upgradeWholeDatacenter } from "./whole-datacenter.ts";

test("a datacenter of 0.8.0 that was set up by hand is upgraded under writes, rises, and goes back", (t) =>
  upgradeWholeDatacenter(t, { by: "hand", isHeld: true }, ["witness", "replica", "s1", "s2"]));
