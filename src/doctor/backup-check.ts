// The check that continuous backups are set up and working, and that a recent snapshot is "proven": it has passed a
// test restore.
import { type BackupStatus, NO_KEY } from "../types/backup.ts";
import { forShell } from "../util/shell-word.ts";
import { type AgentFacts, type Facts, Unknown } from "./facts.ts";
import { DAY_MS, type Finding, RESTART, some, type CheckVerdict, WRANGLER_ENV } from "./finding.ts";

/** How old the newest proven snapshot may be, unless two snapshot intervals are longer. */
const PROOF_AGE_MS = 2 * DAY_MS;
const KEYGEN = "(umask 077; set -C; proconsul keygen > backup.key)";
const WHERE = "on a machine that has access to the storage";

type Known = Pick<AgentFacts, "OnWorkers" | "SnapshotEveryMs"> & Partial<AgentFacts>;

/** Whether there is a backup that is known to restore. */
export const backups = ({ agent, backup }: Facts): CheckVerdict =>
  backup instanceof Unknown ? [backup] : backupFindings(backup, agent instanceof Unknown ? null : agent);

/**
 * The findings for a backup status, which is null if backups are off. The web UI takes its remedies from here too.
 * @param known the agent's facts, as far as the caller has them.
 */
export function backupFindings(backup: BackupStatus | null, known: Known | null): Finding[] {
  if (backup === null) {
    const Problem = "There is no continuous backup.";
    if (known?.OnWorkers) {
      const Remedy = `Give the Worker a bucket for backups: bind an R2 bucket as BACKUP, and add backup { to = "r2://<bucket>/<path>" } to CONFIG. Then create a key, keep a copy elsewhere, paste it as the secret, and deploy. ${WRANGLER_ENV}`;
      const Commands = ["proconsul keygen", "npx wrangler secret put PROCONSUL_BACKUP_KEY", "npx wrangler deploy"];
      return [{ Severity: "warning", Problem, Remedy, Commands }];
    }
    const holders = (known?.Servers ?? []).filter(({ Settings }) => Settings?.HasBackup).map(({ Node }) => Node);
    if (holders.length > 0)
      return [
        {
          Severity: "critical",
          Problem: `Backups have stopped, because the leader has no backup block. These servers have one: ${some(holders)}.`,
          Remedy: copyFrom(holders[0]!),
          Commands: [RESTART],
        },
      ];
    const Remedy =
      'Create one key, and keep a copy elsewhere. Put it on every server, for the agent\'s user alone to read. Set backup { to = "s3://<bucket>/<path>", key_file = "<path>/backup.key" } there, and restart them one at a time.';
    const Commands = [KEYGEN, RESTART];
    if (!known?.Servers?.some(({ Settings }) => Settings?.HadBackup))
      return [{ Severity: "warning", Problem, Remedy, Commands }];
    return [
      {
        Severity: "warning",
        Problem: `${Problem} This datacenter had one before, but no running server has its backup block.`,
        Remedy: `Keep using that archive and its key. ${copyFrom("a former server")}${known.Managed ? " The first command gets both from the recovery file instead." : ""}`,
        Commands: [
          ...(known.Managed ? ["proconsul recovery-file backup -key-file=backup.key <recovery file>"] : []),
          RESTART,
        ],
        Otherwise: { Remedy: `Only if they are lost, start a new archive at another URL. ${Remedy}`, Commands },
      },
    ];
  }
  if (backup.Reason.includes(NO_KEY))
    return [
      {
        Severity: "critical",
        Problem: `Nothing is backed up to ${backup.To}, because the leader has no backup key.`,
        ...(known?.OnWorkers
          ? {
              Remedy: `If the archive has a key, paste it as the secret. Otherwise create one, and keep a copy elsewhere. ${WRANGLER_ENV}`,
              Commands: ["proconsul keygen", "npx wrangler secret put PROCONSUL_BACKUP_KEY"],
            }
          : {
              Remedy:
                "Use the archive's key, or create one and keep a copy elsewhere. Put it on every server, set backup.key_file there, and restart them one at a time.",
              Commands: [KEYGEN, RESTART],
            }),
      },
    ];
  if (!backup.Healthy)
    return [
      {
        Severity: "critical",
        Problem: `The backup to ${backup.To} is failing: ${backup.Reason}.`,
        ...(backup.SettingsDiffer
          ? { Remedy: `${copyFrom("the leader")} All must reach the same storage.`, Commands: [RESTART] }
          : {
              Remedy: `Make sure that ${known?.OnWorkers ? "the Worker" : "every server"} can write to the storage. Then check the archive, ${WHERE}.`,
              Commands: [verify(backup, known, "")],
            }),
      },
    ];
  const { ProvenAgeMs: ageMs } = backup;
  if (ageMs !== null && ageMs <= Math.max(PROOF_AGE_MS, 2 * (known?.SnapshotEveryMs ?? 0))) return [];
  return [
    {
      Severity: "warning",
      Problem:
        ageMs === null
          ? `No snapshot in ${backup.To} has passed a test restore.`
          : `The newest proven snapshot in ${backup.To} is ${Math.floor(ageMs / DAY_MS)} days old.`,
      Remedy: `Verify the archive, ${WHERE}.`,
      Commands: [verify(backup, known, " -unproven")],
    },
  ];
}

const copyFrom = (source: string): string =>
  `Copy the backup block of ${source}, and its key file, to each server that lacks them or has others. Only the agent's user may read the key. Then restart those servers one at a time.`;

/**
 * Returns the `backup verify` command to suggest. That command asks the agent for the archive's URL, but gets neither a
 * password in it nor the key, so those must be given as arguments.
 */
function verify({ KeyID, Datacenter }: BackupStatus, known: Known | null, flags: string): string {
  const file = known?.BackupKeyFile ? forShell(known.BackupKeyFile) : "<key file>";
  const url = known?.BackupUrlHasSecrets ? ` -datacenter=${forShell(Datacenter)} '<backup.to>'` : "";
  return `proconsul backup verify${flags}${KeyID === "" ? "" : ` -key-file=${file}`}${url}`;
}
