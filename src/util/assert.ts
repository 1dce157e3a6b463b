// Assertions stay on in production, so that a broken invariant stops the agent before the damage spreads.

/** Signals a bug, not an operational error. Never catch it and carry on. */
export class AssertionError extends Error {
  override readonly name: string = "AssertionError";
}

/** @throws AssertionError when `condition` is false. */
export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/** For the default case of an exhaustive switch. Reports only the value's kind, since the rest may be user data. */
export function unreachable(value: never): never {
  const { type, table, kind } = (value ?? {}) as Record<string, unknown>;
  const name = type ?? table ?? kind;
  throw new AssertionError(`unreachable: ${typeof name === "string" ? name : typeof value}`);
}
