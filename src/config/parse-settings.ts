// Settings are the values from a file, the flags or the defaults, validated against the schema. They form a flat map
// keyed by dotted path, so merging, reading and comparing need no recursion.
import { quote } from "../util/quote.ts";
import {
  BlockList,
  blocksOf,
  isRawObject,
  plainObject,
  type Positions,
  type RawDocument,
  type RawObject,
  type RawValue,
  soleBlock,
} from "./syntax/raw-value.ts";
import { hideInText } from "./definitions/definition-display.ts";
import { withoutUnit } from "./file-duration.ts";
import type { KeySpec, Settings, SettingValue } from "./key-spec.ts";
import { configBlocks, configKeys } from "./schema.ts";

export type { Settings, SettingValue } from "./key-spec.ts";

/** The settings of one source, or its errors, each with a key and position. */
export type SettingsResult = { settings: Settings } | { errors: string[] };

/** Validates the names and types of a parsed source's keys. Names are case-insensitive, as in Consul. */
export function settingsOf(document: RawDocument): SettingsResult {
  const settings: Settings = new Map();
  const errors: string[] = [];
  walk(document, document.root, "", settings, errors);
  return errors.length > 0 ? { errors } : { settings };
}

function walk(document: RawDocument, object: RawObject, prefix: string, settings: Settings, errors: string[]): void {
  for (const [key, value] of Object.entries(object)) {
    const path = prefix + key.toLowerCase();
    const spec = configKeys.get(path);
    const position = document.positions.get(object)?.get(key);
    const place = position === undefined ? "" : ` (line ${position.line}, column ${position.column})`;
    if (spec === undefined && !configBlocks.has(path)) {
      errors.push(`invalid config key ${prefix}${key}${place}`);
    } else if (value === null) {
      // JSON's null is the same as leaving the key out.
    } else if (spec === undefined) {
      const block = soleBlock(value);
      if (block !== null) walk(document, block, `${path}.`, settings, errors);
      else errors.push(`'${path}' expected one block, got ${describe(value, path)}${place}`);
    } else {
      const setting = settingValue(spec, value, document.positions);
      if (setting !== undefined) settings.set(path, setting);
      else errors.push(`'${path}' expected ${wanted[spec.type]}, got ${mistaken(spec, value)}${place}`);
    }
  }
}

const wanted: Readonly<Record<KeySpec["type"], string>> = {
  bool: "true or false",
  int: "an integer",
  float: "a number",
  string: "a string",
  duration: 'a duration such as "10s"',
  strings: "a list of strings",
  "string-map": "one block of strings",
  "any-map": "one block",
  "any-maps": "a list of blocks",
  service: "one block",
  services: "a list of blocks",
  check: "one block",
  checks: "a list of blocks",
};

/** Converts a value to its key's type. Returns undefined on a mismatch. */
function settingValue(spec: KeySpec, value: RawValue, positions: Positions): SettingValue | undefined {
  switch (spec.type) {
    case "bool":
      return typeof value === "boolean" ? value : undefined;
    case "int":
      return Number.isSafeInteger(value) ? (value as number) : undefined;
    case "float":
      return typeof value === "number" ? value : undefined;
    case "string":
    case "duration":
      return typeof value === "string" ? value : undefined;
    case "strings": {
      const isList = Array.isArray(value) && value.every((item) => typeof item === "string");
      return isList ? (value as readonly string[]) : undefined;
    }
    case "string-map": {
      const block = soleBlock(value);
      if (block === null || !Object.values(block).every((item) => typeof item === "string")) return undefined;
      return block;
    }
    case "any-map":
    case "service":
    case "check": {
      const block = soleBlock(value);
      return block === null ? undefined : plainObject(block, positions);
    }
    default:
      return blocksOf(value)?.map((block) => plainObject(block, positions));
  }
}

/** Describes a value that does not match `spec`. */
function mistaken(spec: KeySpec, value: RawValue): string {
  const isNumber = typeof value === "number" || typeof value === "bigint";
  if (isNumber && spec.type === "duration") return withoutUnit(value);
  const block = spec.type === "string-map" ? soleBlock(value) : null;
  const wrong = Object.entries(block ?? {}).find(([, item]) => typeof item !== "string");
  if (wrong === undefined) return describe(value, spec.path);
  const [key, item] = wrong;
  return `${quote(key)} = ${mistaken({ ...spec, type: spec.durations === true ? "duration" : "string" }, item)}`;
}

/** Describes a value for an error message, without quoting a string that may be a secret. */
function describe(value: RawValue, path: string): string {
  // A cloud auto-join entry may contain secrets.
  if (typeof value === "string" && /\bprovider\s*=/.test(value)) return "a string";
  if (typeof value === "string" && /(?:\.tokens|_headers)$/.test(path)) return "a string";
  if (typeof value === "string") return `the string ${quote(hideInText(value))}`;
  if (value instanceof BlockList) return value.items.length === 1 ? "a block" : `${value.items.length} blocks`;
  if (Array.isArray(value)) return "a list";
  if (isRawObject(value)) return "an object";
  return String(value);
}

/**
 * Merges layers from lowest to highest precedence. As in Consul, scalars are replaced, lists are appended, and maps are
 * merged key by key.
 */
export function mergeSettings(layers: readonly Settings[]): Settings {
  const merged: Settings = new Map();
  for (const layer of layers) {
    for (const [path, value] of layer) {
      const present = merged.get(path);
      merged.set(path, present === undefined ? value : mergeValue(path, present, value));
    }
  }
  return merged;
}

function mergeValue(path: string, earlier: SettingValue, later: SettingValue): SettingValue {
  switch (configKeys.get(path)?.type) {
    case "strings":
      return [...(earlier as readonly string[]), ...(later as readonly string[])];
    case "services":
    case "checks":
    case "any-maps":
      return [...(earlier as readonly RawObject[]), ...(later as readonly RawObject[])];
    case "string-map":
    case "any-map":
      return Object.assign(Object.create(null) as RawObject, earlier, later);
    default:
      return later;
  }
}

/** Returns the defaults, with the `-dev` overrides if `dev` is set. */
export function defaultSettings(dev: boolean): Settings {
  const settings: Settings = new Map();
  for (const spec of configKeys.values()) {
    const value = dev && spec.dev !== undefined ? spec.dev : spec.default;
    if (value !== undefined) settings.set(spec.path, value);
  }
  return settings;
}
