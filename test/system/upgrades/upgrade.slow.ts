// A rolling upgrade from version 0.2.0.
// Runner: every change
import { test } from "node:test";
import { rollingUpgrade } from "./rolling-upgrade.ts";

test("agents of 0.2.0 are upgraded one by one, and two are downgraded, while clients write", (t) =>
  rollingUpgrade(t, "0.2.0"));
