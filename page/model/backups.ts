// Puts the state of continuous backups into words. What is unknown is never shown as good.
import type { BackupStatus } from "../../src/types/backup.ts";
import { count, duration } from "./words.ts";

interface BackupVerdict {
  readonly status: "critical" | "warning" | "passing";
  readonly title: string;
}

/** The main thing to know. Whether a proof is too old is left to `doctor`, which knows the settings. */
export function backupVerdict({ Healthy, ProvenAgeMs }: BackupStatus): BackupVerdict {
  if (!Healthy) return { status: "critical", title: "Backups are failing" };
  return ProvenAgeMs === null
    ? { status: "warning", title: "No backup has been proven to restore" }
    : { status: "passing", title: `The last proven backup is ${duration(ProvenAgeMs)} old` };
}

/** The details, as names and values. */
export function backupFacts(status: BackupStatus): [string, string][] {
  const { LagMs, ProvenAgeMs, Failures, LastFailure, KeyID } = status;
  // A leader that has not reached the archive has not seen its proofs either.
  const unknown = "Unknown, because the leader has not caught up with the archive";
  const errors = `${count(Failures, "error")} under the current leader`;
  return [
    [
      "Last proven backup",
      ProvenAgeMs !== null ? `Taken ${duration(ProvenAgeMs)} ago` : LagMs === null ? unknown : "None so far",
    ],
    [
      "Archive is behind by",
      LagMs === null ? unknown : LagMs === 0 ? "Nothing: it has every write" : duration(Math.max(1000, LagMs)),
    ],
    [
      "Last error",
      LastFailure
        ? `${duration(LastFailure.AgeMs)} ago: ${LastFailure.Message} (${errors})`
        : Failures === 0
          ? "None under the current leader"
          : `See the leader's log (${errors})`,
    ],
    ["Archive", status.To],
    ["Encryption", KeyID ? `With the key ${KeyID}` : "None. The archive holds every value and token in plain text."],
  ];
}
