// The long part of an answer is a list. It is either the answer itself, or one of its fields.

/** The list in a value, or null if it has none. */
export function listIn(value: unknown, field: string | undefined): readonly unknown[] | null {
  const list = field === undefined ? value : (value as Record<string, unknown> | null)?.[field];
  return Array.isArray(list) ? list : null;
}

/** The value with other rows in its list. */
export const withList = <R>(value: R, field: string | undefined, rows: readonly unknown[]): R =>
  field === undefined ? (rows as R) : { ...value, [field]: rows };
