// A flooded UDP socket, on a clock that the test moves.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { dropsIn } from "../../../../runtimes/node/dns/kernel-drops.ts";
import { UdpBacklog } from "../../../../runtimes/node/dns/udp-backlog.ts";

function socket(packetMs: number) {
  let nowMs = 0;
  const limits: number[] = [];
  const backlog = new UdpBacklog({ now: () => nowMs, limit: (packets) => limits.push(packets), busy() {} });
  const turn = async (packets: number): Promise<number> => {
    const admitted = Array.from({ length: packets }).filter(() => backlog.admit() && (nowMs += packetMs));
    await nextTurn();
    return admitted.length;
  };
  return { limits, turn };
}

test("a fast machine keeps a whole burst and its buffer", async () => {
  const { limits, turn } = socket(0.01);
  assert.deepEqual([await turn(10_000), await turn(0), limits], [10_000, 0, []]);
});

test("a flood cannot hold one turn for long, and the next turn answers again", async () => {
  const { turn } = socket(1);
  assert.ok((await turn(10_000)) < 320);
  assert.equal(await turn(100), 100);
});

test("a socket that never empties holds half a second of work, until it does", async () => {
  const { limits, turn } = socket(2);
  for (let n = 0; n < 20; n++) await turn(32);
  assert.equal(limits.at(-1), 250);
  await turn(0);
  assert.equal(limits.at(-1), Infinity);
});

test("the kernel's drops are counted for the local port only", () => {
  const row = (local: string, remote: string, drops: number) =>
    ` 1234: 0100007F:${local} 0100007F:${remote} 07 00000000:00000000 00:00000000 00000000 0 0 99 2 0000000000000000 ${drops}   \n`;
  assert.equal(dropsIn(row("219A", "0000", 5) + row("219A", "0000", 20) + row("8000", "219A", 100), 8602), 25);
});
