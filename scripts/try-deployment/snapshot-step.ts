// Downloads a snapshot and verifies it. It holds every secret of the datacenter, so it stays in memory.
import { recordsOf } from "../../src/cli/snapshot-file.ts";
import { snapshotArea } from "../../src/client/api/snapshot.ts";
import { unpackSnapshotFile } from "../../src/server/snapshots/pack-snapshot-file.ts";
import { text } from "../../src/util/bytes.ts";
import type { DeploymentStep } from "./step.ts";

const DOWNLOAD_MS = 90_000;

/** A snapshot is intact, and has the latest write. */
export const snapshot: DeploymentStep = {
  name: "snapshot",
  remedy: "Look for a proxy that cuts or caches replies, and for a limit on CPU time in the log: npx wrangler tail",
  async run(trial) {
    await trial.put("snapshot", trial.name);
    const { state } = await trial.expect(
      "the snapshot",
      async (options) => unpackSnapshotFile((await snapshotArea(trial.client.transport).save(options)).value),
      DOWNLOAD_MS,
    );
    let isCurrent = false;
    for (const row of recordsOf(state))
      if (row.table === "kv" && row.record.Key === `${trial.prefix}snapshot`)
        isCurrent = text(row.record.Value) === trial.name;
    if (!isCurrent) throw new Error("the snapshot lacks a key that was written before it");
    return `a snapshot of ${state.length} bytes matches its checksums, and has the latest write`;
  },
};
