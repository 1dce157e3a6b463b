// The table of bad days, each on its own datacenter of real processes. day.ts says what a day asserts. To run one:
//   node --test --test-name-pattern="a part of its title" test/system/bad-days/bad-days.slow.ts
import { describe, test } from "node:test";
import { whyNoNetwork } from "../clusters/network.ts";
import { live } from "./day.ts";
import { DAYS } from "./days.ts";

// Each running agent has one.
process.setMaxListeners(50);

// A day mostly waits.
describe("a bad day is told and mended", { concurrency: 3, skip: whyNoNetwork() ?? false }, () => {
  for (const day of DAYS) test(day.title, (t) => live(t, day));
});
