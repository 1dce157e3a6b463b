// A target's query string. It is parsed lazily, because most hot requests never need it.
import { OperationalError } from "../types/error.ts";

const PARAMETERS_MAX = 1024;

/** Parameters in order of appearance; a repeated one keeps all its values. */
export class QueryString {
  /** As sent, without the `?`. */
  readonly text: string;
  #pairs: [string, string][] | null = null;

  constructor(text: string) {
    this.text = text;
  }

  /** @throws OperationalError `invalid-request` if there are more parameters than `pairs` reads. */
  checkLength(): void {
    if (this.text.length < PARAMETERS_MAX || this.text.split("&", PARAMETERS_MAX + 1).length <= PARAMETERS_MAX) return;
    throw new OperationalError("invalid-request", `The URL has more than ${PARAMETERS_MAX} parameters: send fewer`);
  }

  /** The first value: "" if the parameter has no value, and null if it is absent. */
  get(name: string): string | null {
    for (const [key, value] of this.pairs) if (key === name) return value;
    return null;
  }

  has(name: string): boolean {
    return this.get(name) !== null;
  }

  all(name: string): string[] {
    const values: string[] = [];
    for (const [key, value] of this.pairs) if (key === name) values.push(value);
    return values;
  }

  /** Stops at the limit, so that auditing a request that `checkLength` refuses is cheap too. */
  get pairs(): readonly [string, string][] {
    if (this.#pairs !== null) return this.#pairs;
    const pairs: [string, string][] = [];
    if (this.text !== "")
      for (const part of this.text.split("&", PARAMETERS_MAX)) {
        if (part === "") continue;
        const at = part.indexOf("=");
        pairs.push(at < 0 ? [decode(part), ""] : [decode(part.slice(0, at)), decode(part.slice(at + 1))]);
      }
    this.#pairs = pairs;
    return pairs;
  }

  /** Re-encodes the parameters sorted by name, like Go's `url.Values.Encode`. */
  encode(): string {
    const sorted = [...this.pairs].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
    return sorted.map(([key, value]) => `${encodeURIComponent(key)}=${encodeURIComponent(value)}`).join("&");
  }
}

/** Percent-decodes a string, leaving it encoded if it is malformed. */
function decode(text: string): string {
  const spaced = text.includes("+") ? text.replaceAll("+", " ") : text;
  if (!spaced.includes("%")) return spaced;
  try {
    return decodeURIComponent(spaced);
  } catch {
    return spaced;
  }
}
