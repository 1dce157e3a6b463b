// A machine with made-up measurements, for agents on a virtual clock.
import type { HostFacts } from "../../src/platform.ts";

/** Each reading advances the totals by the same amounts. There is one garbage collection, of 20 ms. */
export function fakeHost(freeDiskBytes = 750): HostFacts {
  let readings = 0;
  let turns = 0;
  return {
    hostname: "web1",
    facts: () => ({}),
    memory: () => ({ rss: 3000, heapUsed: 1000, heapTotal: 2000 }),
    engine: {
      onCollection(paused) {
        paused(20);
        return () => {};
      },
      eventLoop: () => ({ active: 1000 + ++turns, idle: 3 * turns }),
    },
    async usage() {
      const n = ++readings;
      return {
        uptimeSeconds: 10 * n,
        memory: { total: 1000, available: 600, free: 100 },
        cores: [{ user: 3 * n, system: 2 * n, iowait: n, idle: 500 + 4 * n, all: 500 + 10 * n }],
        disk: { size: 1100, used: 1000 - freeDiskBytes, available: freeDiskBytes, inodes: 10, inodesUsed: 1 },
      };
    },
  };
}
