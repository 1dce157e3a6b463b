// The race between the addresses of a check's host.
import assert from "node:assert/strict";
import { test } from "node:test";
import { firstToOpen } from "../../../../runtimes/node/checks/check-dial.ts";

const never = new AbortController().signal;
const refused = (address: string): Promise<never> =>
  Promise.reject(Object.assign(new Error(`${address} refused`), { code: "ECONNREFUSED" }));
const opened = (address: string) => ({ address, destroy: () => {} });

test("a slow address still wins after the next one has been tried", async () => {
  let answer = (): void => {};
  const open = (address: string, signal: AbortSignal) => {
    if (address === "slow")
      return new Promise<ReturnType<typeof opened>>((resolve, reject) => {
        answer = () => (signal.aborted ? reject(new Error("abandoned")) : resolve(opened(address)));
      });
    setImmediate(answer);
    return refused(address);
  };
  assert.equal((await firstToOpen(["slow", "closed"], open, never)).address, "slow");
});

test("a silent address is overtaken, and its attempt is ended", async () => {
  const signals: AbortSignal[] = [];
  const open = (address: string, signal: AbortSignal) => {
    signals.push(signal);
    return address === "silent" ? new Promise<never>(() => {}) : Promise.resolve(opened(address));
  };
  assert.equal((await firstToOpen(["silent", "well", "unused"], open, never)).address, "well");
  assert.deepEqual([signals.length, signals[0]?.aborted], [2, true]);
});

test("the error is that of the first address, or that of a failed handshake", async () => {
  await assert.rejects(firstToOpen(["a", "b"], refused, never), /a refused/);
  const open = (address: string) => (address === "b" ? Promise.reject(new Error("bad certificate")) : refused(address));
  await assert.rejects(firstToOpen(["a", "b", "c"], open, never), /bad certificate/);
});
