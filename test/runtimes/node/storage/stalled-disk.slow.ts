// A client agent with nothing to save, whose disk stalls for a long time. Its timers must not fill the thread pool.
// Runner: 0.5 cores
import { test } from "node:test";
import { RUNTIMES } from "../../../support/process.ts";
import { skipWithoutStrace, stalledClient } from "./stalled-disk.ts";

for (const runtime of RUNTIMES) {
  test(`on ${runtime}, gzip and checks by name outlast a stall of 24 s`, { skip: skipWithoutStrace() }, async (t) => {
    const { goesOn } = await stalledClient(t, runtime);
    // The check runs once a second.
    for (let round = 0; round <= 24; round++) await goesOn();
  });
}
