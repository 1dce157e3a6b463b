// The progress of a migration's step. Its snapshots travel between the leader and Consul, so the leader is asked.
import type { CliIo } from "../../../cli/io.ts";
import { type WorkProgress, withProgress } from "../../../cli/progress.ts";
import type { Transport } from "../../../client/transport.ts";
import type { MigrationStatus, MigrationTransfer } from "../../../types/migration.ts";

const POLL_MS = 1000;

/** Runs `step`, and shows its progress on a terminal. Without a terminal, it does not poll the leader. */
export async function duringStep<T>(io: CliIo, transport: Transport, step: () => Promise<T>): Promise<T> {
  if (io.statusLine === undefined) return step();
  const over = new AbortController();
  const { signal } = over;
  let transfer: MigrationTransfer | undefined;
  const poll = async (): Promise<void> => {
    for (await io.sleep(POLL_MS, signal); !signal.aborted; await io.sleep(POLL_MS, signal)) {
      // The step reports its own failure.
      const status = transport.read<MigrationStatus>("operator/migration", { signal }, { "no-refresh": true });
      transfer = await status.then(
        ({ value }) => value.Transfer,
        () => undefined,
      );
    }
  };
  void poll();
  return withProgress(io, () => progressOf(transfer), step).finally(() => over.abort());
}

function progressOf(transfer: MigrationTransfer | undefined): WorkProgress {
  if (transfer === undefined) return { label: "Waiting for the leader" };
  const { Bytes: bytes, TotalBytes: totalBytes } = transfer;
  if (bytes === 0 || bytes === totalBytes) return { label: "Waiting for Consul" };
  if (totalBytes === undefined) return { label: "Reading Consul's snapshot", bytes };
  return { label: "Sending a snapshot to Consul", bytes, totalBytes, isUpperBound: true };
}
