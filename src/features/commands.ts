// What the features add to the command line. It stands apart from all.ts, so that a command loads no agent.
import type { CliFeatures } from "../cli/command.ts";

/** Each module is loaded only by a command line that needs it. */
export const cliFeatures: CliFeatures = {
  commands: [
    ["alerts", async () => (await import("./alerts/commands.ts")).alertCommands],
    ["backup", async () => (await import("./backup/commands/index.ts")).backupCommands],
    ["connect", async () => (await import("./ca/commands/connect-ca.ts")).connectCa],
    ["tls", async () => (await import("./ca/commands/tls.ts")).tls],
    [["history", "diff", "undo"], async () => (await import("./history/commands/index.ts")).historyCommands],
    ["config", async () => (await import("./mesh/commands/config.ts")).configEntries],
    ["connect envoy", async () => (await import("./mesh/commands/connect-envoy.ts")).connectEnvoy],
    ["intention", async () => (await import("./mesh/commands/intention.ts")).intentions],
    [
      ["services export", "services exported-services"],
      async () => (await import("./mesh/commands/services-export.ts")).serviceExports,
    ],
    ["xds", async () => (await import("./mesh/commands/xds.ts")).xdsCommands],
    ["migrate", async () => (await import("./migration/commands/migrate.ts")).migrateCommands],
    ["migrate check", async () => (await import("./migration/commands/migrate-check.ts")).migrateCheck],
    ["status", async () => (await import("./page/commands/status/index.ts")).status],
    ["ui", async () => (await import("./page/commands/ui.ts")).ui],
    ["doctor", async () => (await import("./doctor/command.ts")).doctor],
    ["try", async () => (await import("./doctor/try/command.ts")).tryOut],
    // `rebuild` adds its flags to the command of `init`.
    ["init", async () => (await import("./rebuild/commands/init.ts")).init],
    ["invite", async () => (await import("./init/commands/invite.ts")).inviteCommands],
    ["recovery-file", async () => (await import("./rebuild/commands/recovery-file.ts")).recoveryFileCommands],
    ["secrets", async () => (await import("./init/secrets/commands.ts")).secretsCommands],
    [["lock-out", "authority"], async () => (await import("./lock-out/commands.ts")).lockOutCommands],
    [["plan", "apply", "dump"], async () => (await import("./stack/commands.ts")).stackCommands],
    ["run", async () => (await import("./deploy/run.ts")).runService],
    ["services drain", async () => (await import("./deploy/drain.ts")).servicesDrain],
    ["services wait", async () => (await import("./deploy/wait.ts")).servicesWait],
  ],
  all: async () => (await import("./all.ts")).features,
  validateFolder: async (call, dir) => (await import("./stack/validate.ts")).validateFolder(call, dir),
  consulSnapshots: async () => (await import("./migration/commands/snapshots.ts")).consulSnapshots,
};
