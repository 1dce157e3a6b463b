// Loads the code for continuous backups on first use.
import type { ContinuousBackup } from "./continuous-backup.ts";

let loaded: typeof ContinuousBackup | undefined;

/** Only the first call waits for the module loader, so a simulation can make that call in advance. */
export async function loadContinuousBackup(): Promise<typeof ContinuousBackup> {
  return (loaded ??= (await import("./continuous-backup.ts")).ContinuousBackup);
}
