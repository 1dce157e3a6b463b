// Tells a deadline that passed during a sleep from one that passed during an outage.

/** An alarm is rarely this late. */
const MISSED_MS = 10_000;

/**
 * True if a waking agent finds a deadline so long past that it must have been out of service. Nobody could renew it
 * then, so it deserves a new start, as after an election.
 */
export const wasMissed = (deadline: number, now: number): boolean => now - deadline > MISSED_MS;
