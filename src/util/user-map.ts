// Maps with user-supplied keys. They inherit no properties, and `__proto__` is an ordinary key. Unlike
// Object.create(null), a constructor with an empty prototype lets the engine share object shapes. On V8 that takes a
// third of the time to create, a fifth of the memory, and half the time to serialise as JSON.

/** The prototype of every user map: an empty object with no prototype of its own. */
export const userMapPrototype: object = Object.freeze(Object.create(null) as object);

function UserMap(): void {}
UserMap.prototype = userMapPrototype;
const construct = UserMap as unknown as new () => Record<string, unknown>;

/** A new empty map. */
export function userMap<V>(): Record<string, V> {
  return new construct() as Record<string, V>;
}

/** Builds a user map from `entries`, in order. */
export function toUserMap<V>(entries: Iterable<readonly [string, V]>): Record<string, V> {
  const map = userMap<V>();
  for (const [key, value] of entries) map[key] = value;
  return map;
}
