// Other stores have other names for a TTL. Untyped code that uses one would keep its key for ever, without a sign.

const NAMES = ["ttl", "TTL", "ttlMs", "expirationTtl", "expiration", "ex", "EX", "px", "PX"];
let warned: Set<string> | undefined;

/** Warns once for each such name. It does not throw, because these calls have always worked. */
export function warnOfIgnoredTtl(options: object | undefined, own = "ttlMs", unit = "milliseconds"): void {
  const given = Object(options) as Record<string, unknown>;
  const name = given[own] === undefined && NAMES.find((each) => given[each]);
  if (!name || (warned ??= new Set()).has(own + name)) return;
  warned.add(own + name);
  console.warn(`proconsul: the option ${name} is ignored, and does not make the key expire: use ${own}, in ${unit}`);
}
