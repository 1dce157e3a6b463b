// Typed access to settings. Converts durations to milliseconds and collects errors.
import { assert } from "../util/assert.ts";
import { formatDuration, nsPerMs, parseDuration } from "../util/duration.ts";
import { type IpNetwork, parseCidr } from "../util/ip-address.ts";
import { quote } from "../util/quote.ts";
import { userMap } from "../util/user-map.ts";
import type { UserMap } from "../types/records.ts";
import { Places } from "./definition-positions.ts";
import type { RawObject } from "./syntax/raw-value.ts";
import type { KeySpec, KeyType, Settings, SettingValue } from "./key-spec.ts";

/** Identifies an error for which a command has advice of its own. */
export type ConfigErrorCode = "no-data-dir" | "bootstrap-without-server" | "no-private-ipv4" | "several-private-ipv4";

export class SettingReader {
  readonly settings: Settings;
  /** The errors in the order found. Callers append their own. */
  readonly errors: string[];
  /** The codes of the errors that have one. */
  readonly codes: Set<ConfigErrorCode> = new Set();
  /** The file positions of blocks. */
  readonly places: Places;
  readonly #keys: ReadonlyMap<string, KeySpec>;

  constructor(keys: ReadonlyMap<string, KeySpec>, settings: Settings, errors: string[], places: Places = new Places()) {
    this.#keys = keys;
    this.settings = settings;
    this.errors = errors;
    this.places = places;
  }

  /** Adds an error, with its code if it has one. */
  refuse(message: string, code?: ConfigErrorCode): void {
    this.errors.push(message);
    if (code !== undefined) this.codes.add(code);
  }

  /** True if the key is set or has a default. */
  has(path: string): boolean {
    return this.settings.has(path);
  }

  #read(path: string, ...types: KeyType[]): SettingValue | undefined {
    if (!types.includes(this.#keys.get(path)?.type as KeyType))
      assert(false, `${path} is no key of type ${types.join(" or ")}`);
    return this.settings.get(path);
  }

  bool(path: string, fallback: boolean = false): boolean {
    return (this.#read(path, "bool") as boolean | undefined) ?? fallback;
  }

  string(path: string): string {
    return (this.#read(path, "string") as string | undefined) ?? "";
  }

  number(path: string, fallback: number = 0): number {
    return (this.#read(path, "int", "float") as number | undefined) ?? fallback;
  }

  strings(path: string): string[] {
    return [...((this.#read(path, "strings") as readonly string[] | undefined) ?? [])];
  }

  object(path: string): RawObject {
    return (this.#read(path, "any-map") as RawObject | undefined) ?? {};
  }

  objects(path: string): readonly RawObject[] {
    return (this.#read(path, "any-maps", "services", "checks") as readonly RawObject[] | undefined) ?? [];
  }

  stringMap(path: string): UserMap {
    const map = this.#read(path, "string-map") as RawObject | undefined;
    return Object.assign(userMap<string>(), map);
  }

  /** Returns milliseconds, or 0 if the key is unset. */
  durationMs(path: string): number {
    const value = this.#read(path, "duration") as string | undefined;
    return value === undefined ? 0 : this.parseMs(path, value);
  }

  /** Returns `ms`, the duration of this key. It is an error if the key is set to less than `minMs`. */
  atLeast(path: string, ms: number, minMs: number): number {
    if (this.has(path) && ms < minMs) {
      const [given, least] = [ms, minMs].map((each) => formatDuration(each * nsPerMs));
      this.errors.push(`${path}: duration '${given}' cannot be less than: ${least}`);
    }
    return ms;
  }

  /** Parses a duration string into milliseconds. `path` is for the error message. */
  parseMs(path: string, value: string): number {
    try {
      return parseDuration(value) / nsPerMs;
    } catch (error) {
      this.errors.push(`${path}: invalid duration: ${quote(value)}: ${(error as Error).message}`);
      return 0;
    }
  }

  /** Returns a port, or -1 (disabled) if it is unset or not positive. */
  port(path: string): number {
    const port = this.number(path, -1);
    if (port > 65_535) this.errors.push(`${path}: invalid port: ${port}`);
    return port > 0 ? port : -1;
  }

  /** A rate; negative means no limit. */
  rate(path: string, fallback: number = -1): number {
    const rate = this.number(path, fallback);
    return rate < 0 ? Number.POSITIVE_INFINITY : rate;
  }

  cidrs(path: string): IpNetwork[] {
    const found: IpNetwork[] = [];
    for (const text of this.strings(path)) {
      const network = parseCidr(text.trim());
      if (network === null) this.errors.push(`${path}: invalid cidr: ${text}`);
      else found.push(network);
    }
    return found;
  }
}
