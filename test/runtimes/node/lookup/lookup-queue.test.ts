import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { type LookupForecast, LookupQueue } from "../../../../runtimes/node/lookup/lookup-queue.ts";
import { eventually } from "../../../support/eventually.ts";

const FOUND = [{ address: "10.0.0.1", family: 4 }];

/** A queue with two threads. The system holds each name that starts with "silent" until it is released. */
function queueWith(t: TestContext, forecasts: Record<string, LookupForecast> = {}) {
  const asked: string[] = [];
  const foreseen: string[] = [];
  const held: (() => void)[] = [];
  let isOver = false;
  const queue = new LookupQueue({
    threads: 2,
    async system({ name }) {
      asked.push(name);
      if (!name.startsWith("silent")) return FOUND;
      if (!isOver) await new Promise<void>((resolve) => held.push(resolve));
      throw new Error("no answer");
    },
    async forecast({ name }) {
      foreseen.push(name);
      return forecasts[name] ?? "unknown";
    },
  });
  const release = (): void => held.splice(0).forEach((each) => each());
  t.after(() => {
    isOver = true;
    release();
  });
  const lookUp = (name: string) => queue.lookUp({ name, family: 0, hints: 0 }).catch(() => null);
  return { lookUp, asked, foreseen, release };
}

test("lookups: while the system answers, nobody else is asked", async (t) => {
  const { lookUp, foreseen } = queueWith(t);
  assert.deepEqual(await Promise.all(["a", "b", "c"].map(lookUp)), [FOUND, FOUND, FOUND]);
  assert.deepEqual(foreseen, []);
});

test("lookups: silent names leave a thread for quick ones, and a known answer needs none", async (t) => {
  const { lookUp, asked } = queueWith(t, { quick: "quick", known: FOUND });
  for (let at = 0; at < 200; at++) void lookUp(`silent${at}`);
  assert.deepEqual(await Promise.all(["quick", "known"].map(lookUp)), [FOUND, FOUND]);
  assert.deepEqual(asked, ["silent0", "quick"]);
});

test("lookups: a name from another source than DNS waits for a silent one only once", async (t) => {
  const { lookUp, foreseen, release } = queueWith(t);
  void lookUp("silent0");
  const first = lookUp("printer");
  await eventually("DNS is asked", () => foreseen.includes("printer"));
  release();
  assert.deepEqual(await first, FOUND);
  void lookUp("silent1");
  assert.deepEqual(await lookUp("printer"), FOUND);
});
