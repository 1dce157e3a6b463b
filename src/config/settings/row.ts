// The rows that declare the settings, and the functions that make them. See "Adding a setting" in DESIGN.md.
import type { UserMap } from "../../types/records.ts";
import type { IpNetwork } from "../../util/ip-address.ts";
import { quote } from "../../util/quote.ts";
import type { AgentAddresses } from "../agent-addresses.ts";
import type { KeySpec, KeyType } from "../key-spec.ts";
import type { SettingReader } from "../setting-reader.ts";
import type { RawObject } from "../syntax/raw-value.ts";

/** What a row can use while the configuration is built. Errors go to the reader. */
export interface RowContext {
  reader: SettingReader;
  warnings: string[];
  dev: boolean;
  hostname: string;
  /** Resolved on first use, which must come after the row `ports`. */
  addresses(): AgentAddresses;
  /** Returns the addresses of a join list, with templates expanded. */
  expandList(path: string): string[];
}

/** How `DebugConfig` writes a value. `masked` hides what looks like a secret, and `secret` hides everything. */
export type DebugFormat = "plain" | "duration" | "rate" | "cidrs" | "masked" | "secret";

/** A field of the configuration, a key of the files, or both. */
export interface SettingRow<T = unknown> {
  read(context: RowContext): T;
  key?: {
    path: string;
    type: KeyType;
    options: KeyOptions & { unset?(reader: SettingReader): unknown };
    read(reader: SettingReader, path: string): unknown;
  };
  shown?: true | string | undefined;
  form?: DebugFormat;
  /** The keys that `read` computes the field from. They have no fields of their own. */
  sources?: readonly SettingRow[];
  block?: { fields: NamedRows; prefix: string };
}

/** Rows with the names of their fields, in the order in which they are read. */
export type NamedRows = readonly (readonly [name: string, row: SettingRow])[];
/** The fields that a class of rows yields. */
export type ValuesOf<Rows> = { [Name in keyof Rows]: Rows[Name] extends SettingRow<infer T> ? T : never };
/** A field that holds the fields of another class of rows. */
export type RowGroup<Rows> = SettingRow<ValuesOf<Rows>>;

type KeyOptions = Partial<Omit<KeySpec, "path" | "type" | "reloadable">> & { reload?: boolean };

interface Options<Given, T> extends KeyOptions {
  /** Its name in `DebugConfig`, where a dot nests. With `true`, it is the block's prefix and the field's name. */
  shown?: true | string;
  form?: DebugFormat;
  /** A default that depends on other keys. */
  unset?(reader: SettingReader): Given;
  /** Checks the value, or converts it to the field's. */
  map?(given: Given, context: RowContext, path: string): T;
}

/** Makes a key's row. In a row without a field, `{a,b}` in the path stands for each alternative, as in a shell. */
type KeyRow<Given> = <T = Given>(path: string, options?: Options<Given, T>) => SettingRow<NoInfer<T>>;

function valueOf<Given>(
  reader: SettingReader,
  path: string,
  read: (reader: SettingReader, path: string) => Given,
  unset: ((reader: SettingReader) => Given) | undefined,
): Given {
  return unset === undefined || reader.has(path) ? read(reader, path) : unset(reader);
}

function kind<Given>(
  type: KeyType,
  read: (reader: SettingReader, path: string) => Given,
  form?: DebugFormat,
): KeyRow<Given> {
  return <T>(path: string, options: Options<Given, T> = {}): SettingRow<T> => ({
    key: { path, type, read, options },
    shown: options.shown,
    form: options.form ?? form ?? "plain",
    read(context) {
      const given = valueOf(context.reader, path, read, options.unset);
      return options.map === undefined ? (given as unknown as T) : options.map(given, context, path);
    },
  });
}

/** False if unset. */
export const bool: KeyRow<boolean> = kind("bool", (reader, path) => reader.bool(path));
/** 0 if unset. */
export const int: KeyRow<number> = kind("int", (reader, path) => reader.number(path));
/** -1 if unset or disabled. */
export const port: KeyRow<number> = kind("int", (reader, path) => reader.port(path));
/** Events per second. `Infinity` if unset or negative. */
export const rate: KeyRow<number> = kind("float", (reader, path) => reader.rate(path), "rate");
/** Milliseconds, which may be fractional. 0 if unset. */
export const duration: KeyRow<number> = kind("duration", (reader, path) => reader.durationMs(path), "duration");
/** Empty if unset, like all below. */
export const string: KeyRow<string> = kind("string", (reader, path) => reader.string(path));
/** A string that `DebugConfig` hides. */
export const secret: KeyRow<string> = kind("string", (reader, path) => reader.string(path), "secret");
/** A list of strings. */
export const strings: KeyRow<string[]> = kind("strings", (reader, path) => reader.strings(path));
/** A list of networks. */
export const cidrs: KeyRow<IpNetwork[]> = kind("strings", (reader, path) => reader.cidrs(path), "cidrs");
/** A block of strings whose names the user chooses. */
export const stringMap: KeyRow<UserMap> = kind("string-map", (reader, path) => reader.stringMap(path), "masked");
/** A block that the schema does not look into. */
export const object: KeyRow<RawObject> = kind("any-map", (reader, path) => reader.object(path), "masked");
/** A list of such blocks. */
export const objects: KeyRow<RawObject[]> = kind("any-maps", (reader, path) => [...reader.objects(path)], "masked");

/** A key of another type, which only a computed field reads. */
export const key = (path: string, type: KeyType, options?: KeyOptions): SettingRow =>
  kind(type, (reader) => reader.settings.get(path))(path, options);

/** For `{ reload, shown }` in a row's options. */
export const reload = true;
/** See `reload`. */
export const shown = true;
/** See `reload`. */
export const protects = true;

/** A `map` that refuses a duration below `leastMs`. */
export const atLeast =
  (leastMs: number) =>
  (ms: number, { reader }: RowContext, path: string): number =>
    reader.atLeast(path, ms, leastMs);

/** A `map` that refuses all other values. The error is `message` and the quoted value. */
export const oneOf =
  <const T extends string>(values: readonly T[], message: string) =>
  (given: string, { reader }: RowContext): T => {
    if (!values.includes(given as T)) reader.errors.push(`${message} ${quote(given)}`);
    return given as T;
  };

/** A field that a function computes, with the rows of the keys that only it reads. */
export const computed = <T>(read: (context: RowContext) => T, sources: readonly SettingRow[] = []): SettingRow<T> => ({
  read,
  sources,
});

/** A field that holds more fields. `prefix` begins the names in `DebugConfig` that come from theirs. */
export function block<Rows extends object>(rows: Rows, prefix: string = ""): RowGroup<Rows> {
  const fields: NamedRows = Object.entries(rows);
  return { block: { fields, prefix }, read: (context) => readFields(fields, context) as ValuesOf<Rows> };
}

/** A block that is null, and is not read, unless the condition holds. */
export const onlyIf = <T>(condition: (context: RowContext) => boolean, row: SettingRow<T>): SettingRow<T | null> => ({
  ...row,
  read: (context) => (condition(context) ? row.read(context) : null),
});

/** Reads the rows in order, into `values`. */
export function readFields(fields: NamedRows, context: RowContext, values: Record<string, unknown> = {}): object {
  for (const [name, row] of fields) values[name] = row.read(context);
  // V8 keeps an object that grew by many names as a hash table. Requests read a copy faster.
  return { ...values };
}

/** A key that can be read by itself. */
export interface ReadableKey extends KeySpec {
  /** Its value or its default, before the row's `map`. */
  valueIn(reader: SettingReader): unknown;
}

/** Returns the keys of the rows, with those of their blocks and sources. */
export function keysOf(rows: readonly SettingRow[], keys: ReadableKey[] = []): ReadableKey[] {
  for (const row of rows) {
    if (row.key !== undefined) {
      const { type, read, options } = row.key;
      const { support = "supported", reload = false, default: value, dev, replacedBy, durations } = options;
      const { protects, unset } = options;
      for (const path of expand(row.key.path)) {
        const valueIn = (reader: SettingReader): unknown => valueOf(reader, path, read, unset);
        keys.push({
          path,
          type,
          support,
          reloadable: reload,
          protects,
          default: value,
          dev,
          replacedBy,
          durations,
          valueIn,
        });
      }
    }
    const inner = row.block?.fields.map(([, each]) => each) ?? row.sources;
    if (inner !== undefined) keysOf(inner, keys);
  }
  return keys;
}

/** Returns the paths that a pattern such as `serf_{lan,wan}` stands for. */
export function expand(pattern: string): string[] {
  if (!pattern.includes("{")) return [pattern];
  const [before, choices = "", after] = pattern.split(/[{}]/);
  return choices.split(",").map((choice) => `${before}${choice}${after}`);
}
