// An option that is undefined counts as absent. A spread would let it replace the default.

/** Like `Partial`, but a member may be undefined also in a program with `exactOptionalPropertyTypes`. */
export type Optional<T> = { [Name in keyof T]?: T[Name] | undefined };

/** Like `{ ...defaults, ...given }`, without the undefined members of `given`. */
export function withDefaults<D extends object, G extends object>(defaults: D, given: G | undefined): D & G {
  const defined = Object.entries({ ...given }).filter(([, value]) => value !== undefined);
  return { ...defaults, ...(Object.fromEntries(defined) as G) };
}
