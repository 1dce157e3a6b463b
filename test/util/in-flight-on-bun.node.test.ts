import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { runtimeCommand } from "../support/process.ts";

const PROGRAM = `
import { edenGC, fullGC } from "bun:jsc";
import { InFlight } from ${JSON.stringify(`${import.meta.dirname}/../../src/util/in-flight.ts`)};
const all = new InFlight();
const before = fullGC();
let grownBytes = 0;
for (let id = 0; id < 50_000; id++) {
  all.set(id, Array(250).fill(id));
  all.delete(id - 32);
  if (id % 2000 === 0) grownBytes = Math.max(grownBytes, edenGC() - before);
}
console.log(String(grownBytes));`;

test("on Bun, finished requests do not survive young collections", () => {
  const grownBytes = Number(execFileSync(runtimeCommand("bun")[0]!, ["-e", PROGRAM], { encoding: "utf8" }));
  // The requests take 100 MB in all. With a Map, most of that survives.
  assert.ok(grownBytes > 0 && grownBytes < 25e6, `${grownBytes} bytes`);
});
