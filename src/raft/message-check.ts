// Validates that a correct server could have sent a message. Network input may hold any values of the right type, so
// this runs first, and the rest of the machine relies on it.
import type { AppendEntries, Message, SnapshotPoint } from "./types.ts";
import { isConfiguration } from "./configuration.ts";

/** No correct leader asks for a longer lease. It would block elections. */
const LEASE_MAX_MS = 600_000;

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

/** True if all numbers are non-negative integers, the term is not 0, and the entries are consecutive. */
export function isWellFormed(message: Message): boolean {
  // Leave room for later terms.
  if (!isCount(message.term) || message.term === 0 || message.term > Number.MAX_SAFE_INTEGER - 1024) return false;
  switch (message.type) {
    case "request-vote":
      return isCount(message.lastIndex) && isCount(message.lastTerm) && message.lastTerm <= message.term;
    case "vote-response":
    case "timeout-now":
      return true;
    case "append-entries":
      return isWellFormedAppend(message);
    case "append-response":
      return (
        isCount(message.round) &&
        isCount(message.index) &&
        isCount(message.hintIndex) &&
        isCount(message.hintTerm) &&
        isCount(message.lastIndex) &&
        (message.success || message.hintIndex <= message.index)
      );
    default:
      return false;
  }
}

function isWellFormedAppend(message: AppendEntries): boolean {
  const { prevIndex, prevTerm, commit, round, leaseMs, entries } = message;
  if (!isCount(prevIndex) || !isCount(prevTerm) || !isCount(commit) || !isCount(round)) return false;
  if ((prevIndex === 0) !== (prevTerm === 0) || prevTerm > message.term) return false;
  if (!(leaseMs >= 0 && leaseMs <= LEASE_MAX_MS)) return false;
  let index = prevIndex;
  let term = prevTerm;
  for (const entry of entries) {
    if (entry.index !== index + 1 || !isCount(entry.term) || entry.term < term || entry.term === 0) return false;
    if (entry.kind !== "command" && entry.kind !== "noop" && entry.kind !== "config") return false;
    index = entry.index;
    term = entry.term;
  }
  return isCount(index) && term <= message.term;
}

/** True if a peer's snapshot has a valid log position and configuration. */
export function isWellFormedSnapshot(snapshot: SnapshotPoint): boolean {
  const { index, term, configuration, configurationIndex } = snapshot;
  if (!isCount(index) || index === 0 || !isCount(term) || term === 0) return false;
  return isCount(configurationIndex) && configurationIndex <= index && isConfiguration(configuration);
}
