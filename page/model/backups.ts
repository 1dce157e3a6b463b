// Puts the state of continuous backups into words. What is unknown is never shown as good.
import type { BackupStatus } from "../../src/types/backup.ts";
import { count, duration } from "./words.ts";

/** `doctor` may allow more, because it knows how often snapshots are taken. */
const FRESH_PROOF_MS = 2 * 86_400_000;

interface BackupVerdict {
  /** Null if the page cannot say whether it is good. */
  readonly status: "critical" | "warning" | "passing" | null;
  readonly title: string;
}

/** The main thing to know. `status` is null if backups are off. */
export function backupVerdict(status: BackupStatus | null): BackupVerdict {
  if (status === null) return { status: "warning", title: "No backups are configured" };
  const { Healthy, ProvenAgeMs, LagMs, LastFailure } = status;
  if (!Healthy) return { status: "critical", title: "Backups are failing" };
  // The leader reports that it is healthy for the first minute of an outage.
  if (LagMs && LastFailure && LastFailure.AgeMs < LagMs)
    return { status: "warning", title: "The newest writes have not reached the archive, because of an error" };
  if (ProvenAgeMs === null) return { status: "warning", title: "No backup has passed a test restore" };
  const title = `The last proven backup is ${duration(ProvenAgeMs)} old`;
  return { status: ProvenAgeMs <= FRESH_PROOF_MS ? "passing" : null, title };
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
    ["Archive", LagMs === null ? unknown : LagMs === 0 ? "Up to date" : `${duration(Math.max(1000, LagMs))} behind`],
    [
      "Last error",
      LastFailure
        ? `${duration(LastFailure.AgeMs)} ago: ${LastFailure.Message} (${errors})`
        : Failures === 0
          ? "None under the current leader"
          : `See the leader's log (${errors})`,
    ],
    ["Storage", status.To],
    ["Encryption", KeyID ? `With the key ${KeyID}` : "None. The archive holds every value and token in plain text."],
  ];
}
