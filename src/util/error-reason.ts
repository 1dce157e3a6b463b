// Turns an error into text: its own message, or that of its root cause.

/** Guards against a cycle of causes. Real chains are short. */
const DEPTH_MAX = 8;

/** Returns the message of the innermost cause, which is more useful than a wrapper such as `fetch failed`. */
export function reasonOf(error: unknown): string {
  let inner = error;
  for (let depth = 0; depth < DEPTH_MAX; depth += 1) {
    const next: unknown =
      inner instanceof AggregateError && inner.errors.length > 0
        ? inner.errors[0]
        : inner instanceof Error && inner.cause !== undefined
          ? inner.cause
          : undefined;
    if (!(next instanceof Error)) break;
    inner = next;
  }
  if (!(inner instanceof Error)) return String(inner);
  const { code } = inner as { code?: unknown };
  return inner.message !== "" ? inner.message : typeof code === "string" ? code : inner.name;
}

/** Returns the error's own message, whatever its cause. */
export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
