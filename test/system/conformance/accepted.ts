// Reads the accepted differences from the recordings. differences.md lists each one in this form:
//
//   - `area: scenario / 3. GET /v1/kv/a`: the reason
import { readFileSync } from "node:fs";

const ITEM = /^- `([a-z-]+): ([^`]+)`: +(\S.*)$/gm;

/** Reasons by "area: step id". @throws Error when a step is listed twice. */
export function acceptedDifferences(
  text: string = readFileSync(new URL("differences.md", import.meta.url), "utf8"),
): Map<string, string> {
  const accepted = new Map<string, string>();
  for (const [, area, id, reason] of text.matchAll(ITEM)) {
    const name = `${area}: ${id}`;
    if (accepted.has(name)) throw new Error(`differences.md lists ${name} twice`);
    accepted.set(name, reason as string);
  }
  return accepted;
}
