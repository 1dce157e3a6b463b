// The table of bad days, each on its own datacenter of real processes. day.ts says what a day asserts. To run one:
//   node --test --test-name-pattern="a part of its title" test/system/bad-days/bad-days.slow.ts
// Runner: 0.5 cores, a job for each title in days.ts
import { test } from "node:test";
import { whyNoNetwork } from "../clusters/network.ts";
import { live } from "./day.ts";
import { DAYS } from "./days.ts";

// Each running agent has one.
process.setMaxListeners(50);

const skip = whyNoNetwork() ?? false;
for (const day of DAYS) test(day.title, { skip }, (t) => live(t, day));
