// The action that reports on continuous backups. Not in Consul.
import { toRead } from "../../acl/rights.ts";
import type { BackupStatus } from "../../types/backup.ts";
import { OperationalError } from "../../types/error.ts";
import type { AgentAction } from "./action.ts";

/** Returns the leader's view of the archive. */
export const backupStatus: AgentAction<null, BackupStatus> = {
  kind: "action",
  at: "leader",
  isWrite: false,
  name: "backup.status",
  needs: () => [toRead("operator")],
  run({ serverRole: { continuousBackup } }) {
    if (continuousBackup === null)
      throw new OperationalError("not-found", "Backups are off: the leader's configuration has no backup block");
    return continuousBackup.status();
  },
};
