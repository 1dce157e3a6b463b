// The read replica is upgraded last, so it holds the format alone.
// Runner: 1 core, every change
import { test } from "node:test";
import { upgradeWholeDatacenter } from "./whole-datacenter.ts";

test("a datacenter of 0.8.0 that is held at format 5 is upgraded under writes, rises, and goes back", (t) =>
  upgradeWholeDatacenter(t, { by: "init", isHeld: true }, ["s1", "witness", "s2", "replica"]));
