// The process that `kill-rounds.ts` kills. It makes random calls on a log, starting at a given call number, and prints
// each call's number once it is durable.
import fs from "node:fs";
import module from "node:module";
import { openLogStore } from "../../../../runtimes/node/storage/log-store.ts";
import { KILL_CALLS, KILL_OPTIONS } from "./kill-rounds.ts";
import { callStore, RandomCalls, seeded } from "./log-model.ts";

/** The pipe is full while the parent is busy with other tests. No further call may start meanwhile. */
function acknowledge(call: number): void {
  for (;;) {
    try {
      return void fs.writeSync(1, `${call}\n`);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EAGAIN") throw error;
    }
  }
}

// Node would write its compile cache at the exit, which a killed process never reaches.
if (!("Deno" in globalThis || "Bun" in globalThis)) module.flushCompileCache();
const [dir = "", seed = "", done = ""] = process.argv.slice(2);
const calls = new RandomCalls(Number(seed), KILL_CALLS);
let made = 0;
while (made < Number(done)) {
  calls.next();
  made += 1;
}
const random = seeded(Number(seed) + made);
const store = await openLogStore(dir, KILL_OPTIONS);
await store.load();
for (;;) {
  let last: void | Promise<void> = undefined;
  for (let i = random(4); i >= 0; i -= 1) {
    last = callStore(store, calls.next());
    made += 1;
    const mine = made;
    void Promise.resolve(last).then(() => acknowledge(mine));
  }
  if (random(3) > 0) await last;
  else await new Promise((resolve) => setImmediate(resolve));
}
