// Matches the names of services against the patterns in a receiver's `services`, such as `web-*`. A regular expression
// would try every way to divide a name among the stars. Taking the first occurrence of each text between them is
// enough, so this reads a name once for each pattern.

/** Tests whether any pattern matches a whole name, in any case. `*` stands for any text. */
export function nameMatcher(patterns: readonly string[]): (name: string) => boolean {
  const all = patterns.map(inOneCase);
  const exact = new Set(all.filter((pattern) => !pattern.includes("*")));
  const starred = all.filter((pattern) => !exact.has(pattern)).map((pattern) => pattern.split("*"));
  return (given) => {
    const name = inOneCase(given);
    return exact.has(name) || starred.some((parts) => hasParts(name, parts));
  };
}

/** Lower case would not do: that of a Greek sigma depends on its neighbours. */
const inOneCase = (text: string): string => text.toUpperCase();

function hasParts(name: string, parts: readonly string[]): boolean {
  const first = parts[0]!;
  const last = parts.at(-1)!;
  if (!name.startsWith(first) || !name.endsWith(last)) return false;
  let at = first.length;
  for (const part of parts.slice(1, -1)) {
    const found = name.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return at <= name.length - last.length;
}
