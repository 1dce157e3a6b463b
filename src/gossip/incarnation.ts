// Incarnation numbers (SWIM §4.2) wrap around (RFC 1982), so a member can always refute a claim. If they had a maximum,
// one false update at that value could never be overridden.
const INCARNATIONS = 2 ** 48;

/** True if the value is a valid incarnation. */
export function isIncarnation(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0 && (value as number) < INCARNATIONS;
}

/** True when `a` came before `b`. */
export function isBefore(a: number, b: number): boolean {
  return a !== b && (b - a + INCARNATIONS) % INCARNATIONS < INCARNATIONS / 2;
}

/** The incarnation that follows the later of the two. */
export function incarnationAfter(a: number, b: number): number {
  return ((isBefore(a, b) ? b : a) + 1) % INCARNATIONS;
}
