// Merges sources and flags in Consul's order: defaults, list flags, files in the order given, other flags, and finally
// `-hcl` fragments, which therefore override flags.
// https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file#config-file-precedence
import { quote } from "../util/quote.ts";
import type { AgentFlags, ConfigFormat } from "./agent-flags.ts";
import { moveDeprecatedKeys } from "./deprecated-keys.ts";
import { Places } from "./definition-positions.ts";
import { configKeys } from "./schema.ts";
import { defaultSettings, mergeSettings, type Settings, settingsOf } from "./parse-settings.ts";
import { parseHcl } from "./syntax/hcl.ts";
import { parseJson } from "./syntax/json.ts";
import { ConfigSyntaxError, type RawDocument, type RawObject } from "./syntax/raw-value.ts";

/** The text of one configuration file. */
export interface ConfigSource {
  /** The file's path, for messages. */
  name: string;
  format: ConfigFormat;
  text: string;
  /** True if the format was unknown and HCL was assumed. */
  guessed?: boolean;
}

/** Returns the forced format, or else the one implied by the extension. Null for other extensions. */
export function configFormat(fileName: string, forced: ConfigFormat | null = null): ConfigFormat | null {
  if (forced !== null) return forced;
  if (fileName.endsWith(".json")) return "json";
  return fileName.endsWith(".hcl") ? "hcl" : null;
}

/** The files to read from a `-config-dir`, in order, and a warning for each skipped file. */
export interface DirectoryOrder {
  files: string[];
  warnings: string[];
}

/** Sorts a directory's file names bytewise, as Go does. Subdirectories are not read and must not be passed. */
export function orderConfigDir(
  directory: string,
  fileNames: readonly string[],
  forced: ConfigFormat | null = null,
): DirectoryOrder {
  const files: string[] = [];
  const warnings: string[] = [];
  for (const name of [...fileNames].sort((a, b) => (a < b ? -1 : Number(a > b)))) {
    if (configFormat(name, forced) !== null) files.push(name);
    else {
      warnings.push(
        `skipping file ${directory}/${name}, extension must be .hcl or .json, or config format must be set`,
      );
    }
  }
  return { files, warnings };
}

export interface MergeInput {
  sources: readonly ConfigSource[];
  flags: AgentFlags | null;
}

export interface Merged {
  settings: Settings;
  /** The keys set by files or flags, as opposed to defaults. */
  userKeys: ReadonlySet<string>;
  warnings: string[];
  /** The file and line of each block, for later error messages. */
  places: Places;
}

/** Reads and merges everything; the errors name source and key. */
export function mergeSources(input: MergeInput): Merged | { errors: string[] } {
  const { flags } = input;
  const warnings: string[] = [];
  const errors: string[] = [];
  const places = new Places();
  const read = (source: ConfigSource): Settings => {
    const settings = sourceSettings(source, errors, places);
    warnings.push(...enterpriseFaults(settings, source.name, errors));
    warnings.push(...moveDeprecatedKeys(settings));
    return settings;
  };
  const fromFlags = flags?.settings ?? { lists: new Map(), values: new Map(), warnings: [] };
  warnings.push(...fromFlags.warnings);
  warnings.push(...enterpriseFaults(fromFlags.values, "flags", errors));
  const files = input.sources.map(read);
  const fragments = (flags?.hcl ?? []).map((text, index) => read({ name: `flags-${index}.hcl`, format: "hcl", text }));
  if (errors.length > 0) return { errors };
  const userLayers: Settings[] = [fromFlags.lists, ...files, fromFlags.values, ...fragments];
  for (const layer of userLayers) for (const path of layer.keys()) if (isFixed(path)) layer.delete(path);
  const settings = mergeSettings([defaultSettings(flags?.dev ?? false), ...userLayers]);
  return { settings, userKeys: new Set(userLayers.flatMap((layer) => [...layer.keys()])), warnings, places };
}

function isFixed(path: string): boolean {
  return configKeys.get(path)?.support === "fixed";
}

function sourceSettings(source: ConfigSource, errors: string[], places: Places): Settings {
  // Consul skips an empty file, whatever its format.
  if (source.text === "") return new Map();
  let document: RawDocument;
  try {
    document = source.format === "json" ? parseJson(source.text) : parseHcl(source.text);
  } catch (error) {
    if (!(error instanceof ConfigSyntaxError)) throw error;
    const why = source.guessed === true ? ` (${guess(source.name)})` : "";
    errors.push(`failed to parse ${source.name}: ${error.message}${why}`);
    return new Map();
  }
  places.add(source.name, document.positions);
  const result = settingsOf(document);
  if ("errors" in result) {
    for (const error of result.errors) errors.push(`failed to parse ${source.name}: ${error}`);
    return new Map();
  }
  const { settings } = result;
  foldSingular(settings, "service", "services");
  foldSingular(settings, "check", "checks");
  return settings;
}

/** Explains a syntax error in a file that was read as HCL only because its format was unknown. */
function guess(name: string): string {
  const other = /\.(ya?ml|toml)$/i.exec(name)?.[1];
  if (other !== undefined) return `${other.replace("yml", "yaml").toUpperCase()} is not supported: write HCL or JSON`;
  return "read as HCL, since its name ends in neither .hcl nor .json; use -config-format to set the format";
}

/** Appends a singular `service` or `check` to its list, so that definitions from several files accumulate. */
function foldSingular(settings: Settings, one: string, many: string): void {
  const single = settings.get(one);
  if (single === undefined) return;
  settings.delete(one);
  settings.set(many, [...((settings.get(many) ?? []) as readonly RawObject[]), single as RawObject]);
}

/** Removes Enterprise keys from `settings`. Returns a warning for each. As in Consul, segments are an error. */
function enterpriseFaults(settings: Settings, source: string, errors: string[]): string[] {
  const warnings: string[] = [];
  for (const [path, value] of settings) {
    if (configKeys.get(path)?.support !== "enterprise") continue;
    settings.delete(path);
    const empty = value === "" || (typeof value === "object" && Object.values(value).every((item) => item === false));
    if (empty) continue;
    const key = quote(path);
    if (path !== "segment" && path !== "segments") {
      warnings.push(`${key} is a Consul Enterprise configuration and will have no effect`);
    } else {
      errors.push(`${source}: ${key} is a Consul Enterprise configuration, which this build does not have`);
    }
  }
  return warnings;
}
