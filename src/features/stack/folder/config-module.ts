// Reads a folder's config module, in TypeScript or JavaScript. It is a program that gives the same records as files do,
// as typed data.
import { list, object, raw, string } from "../../../util/decode-json.ts";
import { messageOf } from "../../../util/error-reason.ts";
import { readEntry } from "./config-entries.ts";
import { fieldsAt, hasField, spotOf } from "./fields.ts";
import { readKey, readPolicy } from "./keys-and-policies.ts";
import type { Layer } from "./layer.ts";
import { readAuthMethod, readBindingRule, readQuery, readRole } from "./route-bodies.ts";
import { readService } from "./services.ts";
import { isData, recordsAt, Spot } from "./source.ts";
import type { FolderFiles } from "./walk.ts";

/** The names that the module may have. */
export const MODULE_NAME: RegExp = /^proconsul\.config\.m?[jt]s$/;

const LISTS = {
  config: readEntry,
  services: readService,
  policies: readPolicy,
  roles: readRole,
  authMethods: readAuthMethod,
  bindingRules: readBindingRule,
  queries: readQuery,
};
const moduleBody = object({
  name: string,
  environments: list(string),
  keys: raw,
  ...Object.fromEntries(Object.keys(LISTS).map((field) => [field, raw])),
});

/** What a module says about the stack itself. */
export interface ModuleSettings {
  readonly name?: string;
  readonly environments?: readonly string[];
  /** It is a function of the environment's name, or it failed before it could say. */
  readonly takesEnv: boolean;
}

/** Runs the module, and adds its records to the layer. */
export async function readModule(files: FolderFiles, path: string, env: string, layer: Layer): Promise<ModuleSettings> {
  try {
    if (files.importModule === undefined) throw new Error("this runtime cannot run it: use files of HCL or JSON");
    const exported = (await files.importModule(path))["default"];
    const takesEnv = typeof exported === "function";
    const data: unknown = await (takesEnv ? exported(env) : exported);
    const spot = new Spot(data, { path, line: 0 }, "", layer.problems);
    if (isData(data)) return { ...readData(layer, spot), takesEnv };
    spot.expected("a default export that is an object, or a function that returns one");
  } catch (error) {
    layer.problems.add({ path, line: lineOf(error) }, messageOf(error));
  }
  return { takesEnv: true };
}

/** The module's line in an error, or 0. Bun gives a syntax error a position, and no stack. */
function lineOf(error: unknown): number {
  const { stack, position } = (error ?? {}) as { stack?: string; position?: { file?: string; line?: number } };
  return Number(
    /proconsul\.config\.m?[jt]s[^:\s]*:(\d+)/.exec(`${position?.file}:${position?.line} ${stack}`)?.[1] ?? 0,
  );
}

function readData(layer: Layer, spot: Spot): Omit<ModuleSettings, "takesEnv"> {
  const { name, environments } = fieldsAt(spot, moduleBody) as Omit<ModuleSettings, "takesEnv">;
  if (hasField(spot, "keys")) {
    const keys = spotOf(spot, "keys");
    const isPlain = Object.prototype.toString.call(keys.value) === "[object Object]";
    if (!isPlain) keys.refuse("expected a plain object with a field for each key");
    else for (const [key, value] of keys.fields()) if (value.value !== undefined) readKey(layer, key, value);
  }
  for (const [field, read] of Object.entries(LISTS))
    if (hasField(spot, field)) for (const record of recordsAt(spotOf(spot, field))) read(layer, record);
  return { name, environments };
}
