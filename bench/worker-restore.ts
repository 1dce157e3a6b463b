// Measures the memory of a Worker that restores a snapshot, wakes with it and saves it again, in workerd. The heap is the
// isolate's, with array buffers and uncollected garbage, sampled through the inspector. Production allows 128 MB.
// With --live, the garbage is collected before each sample.
//
//   node bench/worker-restore.ts [--megabytes 100] [--cases small,large,zeros,catalog,consul] [--services 40000] [--live]
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { recordsOf } from "../src/cli/snapshot-file.ts";
import { writeConsulSnapshotFile } from "../src/features/migration/consul-snapshot.ts";
import { unpackSnapshotFile } from "../src/server/snapshots/pack-snapshot-file.ts";
import type { StateStore } from "../src/state/store.ts";
import { bundle, HARNESS } from "../test/runtimes/cloudflare/local-worker.ts";
import { check, Log, register, service } from "../test/state/fixtures.ts";
import { fileOf, noise, stateOf, storeOfKeys } from "../test/support/snapshot-files.ts";
import { processorMs } from "./agent/load.ts";
import { HeapProbe, start } from "./workerd.ts";

const { values: flags } = parseArgs({
  options: {
    megabytes: { type: "string", default: "100" },
    cases: { type: "string", default: "small,large,zeros,catalog,consul" },
    services: { type: "string", default: "40000" },
    live: { type: "boolean", default: false },
  },
});
// workerd itself has no limit, and V8 collects rarely if it believes that it has gigabytes.
process.env.MINIFLARE_WORKERD_V8_FLAGS = "--max-heap-size=128 --expose-gc";
const bytes = Number(flags.megabytes) * 1e6;
const random = noise();
const megabytes = (count: number): string => `${(count / 1e6).toFixed(0)} MB`;

function catalogOf(services: number): StateStore {
  const log = new Log();
  for (let at = 0; at < services; at++) {
    const ID = `service-${at}`;
    const instance = service(`web-${at % 500}`, { ID, Port: 80, Tags: ["v1"] });
    log.value(register(`node-${at % 1000}`, { service: instance, checks: [check(`check-${at}`, { ServiceID: ID })] }));
  }
  return log.store;
}

const CASES: Record<string, () => StateStore> = {
  small: () => storeOfKeys(bytes / 1000, () => random(1000)),
  large: () => storeOfKeys(bytes / 500_000, () => random(500_000)),
  // It expands a thousandfold.
  zeros: () => storeOfKeys(bytes / 500_000, () => new Uint8Array(500_000)),
  catalog: () => catalogOf(Number(flags.services)),
  // Just below the limit for Consul's format, in small keys, which take the most memory.
  consul: () => storeOfKeys(76_000, () => random(85)),
};

const code = await bundle(HARNESS);
for (const name of flags.cases.split(",")) {
  const store = CASES[name]!();
  const source = { index: store.lastIndex, records: () => store.snapshot().records() };
  const file = name === "consul" ? (await writeConsulSnapshotFile(source, { wallMs: 0 })).file : fileOf(stateOf(store));
  const { length } = (await unpackSnapshotFile(file)).state;
  console.log(`${name}: a state of ${megabytes(length)} in a file of ${megabytes(file.length)}`);
  const { worker, pid } = await start({ code, isInspected: true });
  try {
    await worker.put("/v1/kv/old", "value");
    const probe = await HeapProbe.open(worker);
    const step = async (title: string, run: () => Promise<unknown>): Promise<void> => {
      const startMs = performance.now();
      const cpuMs = processorMs(pid);
      const peak = await probe.peakDuring(run, flags.live);
      const tookMs = performance.now() - startMs;
      const spentMs = processorMs(pid) - cpuMs;
      const resident = Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) * 1024;
      console.log(
        `  ${title}: heap at most ${megabytes(peak.bytes)} (${peak.samples} samples, longest gap ${Math.round(peak.gapMs)} ms); ` +
          `${Math.round(tookMs)} ms, ${spentMs} ms of CPU; workerd's peak so far ${megabytes(resident)}`,
      );
    };
    const restore = async (): Promise<void> => {
      const reply = await worker.fetch("/v1/snapshot", { method: "PUT", body: file as Uint8Array<ArrayBuffer> });
      assert.equal(reply.status, 200, await reply.text());
    };
    await step("restore", restore);
    await step("wake", async () => {
      await worker.evict();
      assert.equal((await worker.fetch("/v1/kv/old")).status, 404);
      await worker.text("/v1/catalog/services");
    });
    const saved: Uint8Array[] = [];
    await step("save", async () => {
      const reply = await worker.fetch("/v1/snapshot");
      // A slow client must not make the file pile up.
      await sleep(2000);
      for await (const chunk of reply.body!) saved.push(chunk);
    });
    const keys = [...recordsOf((await unpackSnapshotFile(Buffer.concat(saved))).state)].flatMap((record) =>
      record.table === "kv" ? [record.record] : [],
    );
    assert.equal(keys.length, store.usage().value.kvEntries);
    for (const { Key, Value } of keys) assert.equal(Buffer.compare(Value, store.kvSnapshot().get(Key)!.Value), 0);
    await step("restore over it", restore);
    probe.close();
  } finally {
    await worker.stop();
  }
}
