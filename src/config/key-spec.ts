// The types that describe a configuration key and its values. Each key is declared once, by a "row": a property of a
// class in `settings/`. Its `KeySpec` comes from that row.
import type { RawObject } from "./syntax/raw-value.ts";

/**
 * `duration` is a string such as "1m30s", never a number. `strings` is a list of strings. `string-map` and `any-map`
 * are objects with user-defined keys; `any-maps` is a list of objects. `service` and `check` are definitions (see
 * service-definition.ts), and their plurals are lists.
 */
export type KeyType =
  | "bool"
  | "int"
  | "float"
  | "string"
  | "duration"
  | "strings"
  | "string-map"
  | "any-map"
  | "any-maps"
  | "service"
  | "services"
  | "check"
  | "checks";

/**
 * - `supported`: works as Consul documents it.
 * - `accepted`: validated, then ignored with a warning.
 * - `fixed`: parsed, then overridden by a built-in value, as in Consul.
 * - `enterprise`: belongs to Consul Enterprise.
 */
export type Support = "supported" | "accepted" | "fixed" | "enterprise";

export interface KeySpec {
  /** Dotted, as in messages: `dns_config.max_stale`. */
  path: string;
  type: KeyType;
  support: Support;
  /** True when `reload` and SIGHUP apply a change. */
  reloadable: boolean;
  /** It needs a restart, and keeps somebody out or keeps data safe. A reload that finds it changed fails. */
  protects?: true;
  /** The default, as it would be written in a file. Undefined if leaving the key unset has its own meaning. */
  default?: boolean | number | string;
  /** The value under `-dev`, where it differs. */
  dev?: boolean | number | string;
  /** The replacement for a deprecated key. Setting the deprecated key produces a warning. */
  replacedBy?: string;
  /** The values of this `string-map` are durations. */
  durations?: true;
}

/** A key's value. Lists and objects are never mutated once stored. */
export type SettingValue = boolean | number | string | readonly string[] | readonly RawObject[] | RawObject;
/** Values by dotted path. */
export type Settings = Map<string, SettingValue>;
