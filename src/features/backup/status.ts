// The action and the route that report on continuous backups. Not in Consul.
import { toRead } from "../../acl/rights.ts";
import type { AgentAction } from "../../agent/actions/action.ts";
import type { RouteRow } from "../../http/route-table.ts";
import type { BackupStatus } from "../../types/backup.ts";
import { OperationalError } from "../../types/error.ts";
import type { ContinuousBackup } from "./server/continuous-backup.ts";

/** Each agent's `ContinuousBackup`. Only a server with a `backup` block has one. */
export const continuousBackups: WeakMap<object, ContinuousBackup> = new WeakMap();

/** Returns the leader's view of the archive. */
export const backupStatus: AgentAction<null, BackupStatus> = {
  kind: "action",
  at: "leader",
  isWrite: false,
  name: "backup.status",
  gateway: { route: "/v1/operator/backup", values: null },
  needs: () => [toRead("operator")],
  run(agent) {
    const continuousBackup = continuousBackups.get(agent);
    if (continuousBackup === undefined)
      throw new OperationalError("not-found", "Backups are off: the leader's configuration has no backup block", {
        subcode: "backups-disabled",
      });
    return continuousBackup.status();
  },
};

/** GET /v1/operator/backup. */
export const backupRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/operator/backup",
    params: [],
    summary: "Reports on continuous backups; returns 429 if they are behind or failed their proof",
    async handle(c) {
      const status = await c.act(backupStatus, null);
      return c.reply(status, status.Healthy ? 200 : 429);
    },
  },
];
