// Reads the `Config` of a proxy or an upstream. As in Consul, a key may have any case, and a number may be text:
// https://developer.hashicorp.com/consul/docs/reference/proxy/envoy
import { nsPerMs, parseDuration } from "../../../../../util/duration.ts";
import { quote } from "../../../../../util/quote.ts";
import { PROTOCOLS } from "../../../config-entry/field-rules.ts";
import { foldedKey } from "../../../config-entry/opaque-config.ts";
import { envoyDuration } from "../envoy-values.ts";
import type { RuleProblem } from "../source.ts";

const PROBLEMS_MAX = 200;
const UINT32_MAX = 2 ** 32 - 1;

/** Collects what a sidecar does not obey. Each message starts with the field. */
export class SidecarWarnings {
  readonly problems: RuleProblem[];
  readonly #where: string;

  constructor(where: string = "", problems: RuleProblem[] = []) {
    this.#where = where;
    this.problems = problems;
  }

  /** A report on a part, such as "Upstreams[0].", that adds to the same list. */
  at(where: string): SidecarWarnings {
    return new SidecarWarnings(this.#where + where, this.problems);
  }

  warn(field: string, what: string): void {
    this.add({ effect: "warning", message: `${this.#where}${field} ${what}` });
  }

  deny(field: string, what: string): void {
    this.add({ effect: "denied", message: `${this.#where}${field} ${what}` });
  }

  add(...problems: readonly RuleProblem[]): void {
    for (const problem of problems) {
      // Warnings must not crowd out the reason for a denial.
      const isFull = this.problems.length >= PROBLEMS_MAX * (problem.effect === "denied" ? 2 : 1);
      if (!isFull && !this.problems.some(({ message }) => message === problem.message)) this.problems.push(problem);
    }
  }
}

/** One block of settings. A wrong value gives a warning, and counts as absent. */
export class SidecarSettings {
  readonly report: SidecarWarnings;
  readonly #values = new Map<string, { key: string; value: unknown; isRead: boolean }>();
  /** As in `configValue`, the usual spelling wins over others. */
  readonly #exact = new Map<string, unknown>();

  constructor(block: unknown, report: SidecarWarnings) {
    this.report = report;
    // HCL makes a list of each block.
    for (const part of [block].flat())
      for (const [key, value] of Object.entries(typeof part === "object" ? (part ?? {}) : {}))
        if (value !== null && value !== "") {
          this.#values.set(foldedKey(key), { key, value, isRead: false });
          this.#exact.set(key, value);
        }
  }

  value(key: string): unknown {
    const found = this.#values.get(foldedKey(key));
    if (found !== undefined) found.isRead = true;
    return this.#exact.get(key) ?? found?.value;
  }

  text(key: string): string | undefined {
    const value = this.value(key);
    return value === undefined || typeof value === "string" ? value : this.#wrong(key, "text");
  }

  oneOf(key: string, words: readonly string[]): string | undefined {
    const word = this.text(key)?.toLowerCase();
    return word === undefined || words.includes(word) ? word : this.#wrong(key, words.map(quote).join(" or "));
  }

  protocol(): string | undefined {
    return this.oneOf("protocol", PROTOCOLS);
  }

  count(key: string, most: number = UINT32_MAX): number | undefined {
    const value = this.value(key);
    if (value === undefined) return undefined;
    const count = typeof value === "object" ? Number.NaN : Math.trunc(Number(value));
    return count >= 0 && count <= most ? count : this.#wrong(key, `a number from 0 to ${most}`);
  }

  /** A number of milliseconds, as a duration for Envoy. 0 is "0s". */
  milliseconds(key: string): string | undefined {
    const ms = this.count(key);
    return ms === undefined ? undefined : envoyDuration(ms * nsPerMs);
  }

  /** Text such as "5s", or nanoseconds, as a duration for Envoy. 0 counts as absent. */
  duration(key: string): string | undefined {
    const value = this.value(key) ?? 0;
    try {
      const ns = typeof value === "string" ? parseDuration(value) : Number(value);
      if (ns >= 0) return ns === 0 ? undefined : envoyDuration(ns);
    } catch {
      // It is reported below.
    }
    return this.#wrong(key, 'a duration such as "5s"');
  }

  block(key: string): SidecarSettings {
    const value = this.value(key);
    if (value !== undefined && typeof value !== "object") this.#wrong(key, "an object");
    return new SidecarSettings(value, this.report.at(`${key}.`));
  }

  /** Warns of each key that nothing has read, unless it matches `elsewhere`. */
  finish(elsewhere?: RegExp): void {
    for (const { key, isRead } of this.#values.values())
      if (!isRead && elsewhere?.test(key) !== true) this.report.warn(key, "is not supported, and has no effect");
  }

  #wrong(key: string, expected: string): undefined {
    this.report.warn(key, `is ignored: it must be ${expected}`);
  }
}
