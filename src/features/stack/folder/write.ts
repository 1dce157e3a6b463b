// Writes records as a folder's files, so that reading them gives the same records on every system.
import { defaultUrlId } from "../../../client/discovery/url-service.ts";
import { isUtf8, text, utf8 } from "../../../util/bytes.ts";
import { isObject } from "../../../util/is-object.ts";
import { stringifyJson } from "../../../util/json.ts";
import { bodyWith, valueOfKey } from "../secrets.ts";
import { type RecordBody, idOf, type Named, type StackRecord } from "../types.ts";
import { foldedPath, isPortable } from "./file-names.ts";
import { fileOfValue, survivesInFile } from "./file-values.ts";
import { hasOnly } from "./source.ts";

/** Windows allows 260 for the whole path, which includes that of the folder. */
const KEY_PATH_CHARS_MAX = 160;
const KEY_LEVELS_MAX = 16;
const STEM_CHARS_MAX = 60;

type Files = Map<string, Uint8Array>;

/** The files of a folder with these records, by their paths in it. They hold no secret's value. */
export function filesOf(records: readonly StackRecord[], released: readonly Named[] = []): Map<string, Uint8Array> {
  const files: Files = new Map();
  const sorted = records.toSorted((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
  writeKeys(
    files,
    sorted.filter(({ kind }) => kind === "key"),
  );
  writePolicies(
    files,
    sorted.filter(({ kind }) => kind === "policy"),
  );
  const freePath = pathChooser();
  for (const record of sorted) {
    const form = formOf(record);
    if (form !== null) files.set(freePath(form.folder, form.stem), jsonFile(form.data));
  }
  if (released.length > 0) files.set("release.txt", utf8(released.map((each) => `${idOf(each)}\n`).join("")));
  return files;
}

/** People read these files, so `<`, `>` and `&` stay as they are. */
function jsonFile(data: unknown): Uint8Array {
  const json = stringifyJson(data, true).replace(/\\(?:\\|u00(3c|3e|26))/g, (escape, code?: string) =>
    code ? String.fromCharCode(Number.parseInt(code, 16)) : escape,
  );
  return utf8(`${json}\n`);
}

/** The body as a file has it. Data that only looks like `{ from_env }` is escaped. */
function written(record: StackRecord): RecordBody {
  const variables = new Set<unknown>();
  const body = bodyWith(record, ({ variable }) => {
    const reference = { from_env: variable };
    variables.add(reference);
    return reference;
  });
  const escaped = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(escaped);
    if (!isObject(value) || variables.has(value)) return value;
    if (hasOnly(value, "from_env")) return { from_env: { literal: escaped(value["from_env"]) } };
    return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, escaped(inner)]));
  };
  return escaped(body) as RecordBody;
}

/** Null for the kinds whose files are not JSON. */
function formOf(record: StackRecord): { folder: string; stem: string; data: RecordBody } | null {
  const { kind, name } = record;
  if (kind === "key" || kind === "policy") return null;
  const body = written(record);
  switch (kind) {
    case "config":
      return { folder: "config", stem: `${name.slice(name.indexOf("/") + 1)}.${body["Kind"]}`, data: body };
    case "node":
      return { folder: "services/nodes", stem: name, data: { Node: name, ...body } };
    case "service": {
      const ServiceID = (body["Service"] as RecordBody)["ID"];
      const Checks = (body["Checks"] as RecordBody[] | null | undefined)?.map((check) => ({ ...check, ServiceID }));
      return { folder: "services", stem: `${ServiceID}.${body["Node"]}`, data: { ...body, Checks } };
    }
    case "url": {
      const ID = name === defaultUrlId(body["Name"], body["URL"]) ? undefined : name;
      return { folder: "services", stem: String(record.body["Name"]), data: { ID, ...body } };
    }
    case "binding-rule":
      return { folder: "acl/binding-rules", stem: `${body["AuthMethod"]}.${body["BindName"]}`, data: body };
    default:
      return { folder: kind === "query" ? "queries" : `acl/${kind}s`, stem: name, data: { Name: name, ...body } };
  }
}

/** These files have their record's name inside, so their own names need only be safe and distinct. */
function pathChooser(): (folder: string, stem: string) => string {
  const uses = new Map<string, number>();
  return (folder, stem) => {
    const plain = stem.replace(/[^\w.-]+/g, "_").slice(0, STEM_CHARS_MAX);
    const path = `${folder}/${isPortable(`${plain}.json`) ? plain : `_${plain}`}`;
    const count = (uses.get(path.toLowerCase()) ?? 0) + 1;
    uses.set(path.toLowerCase(), count);
    // No stem has a plus sign.
    return count === 1 ? `${path}.json` : `${path}+${count}.json`;
  };
}

/** The names that can be paths: they are safe, no folder has the same path, and no other differs only in case. */
function usablePaths(names: readonly string[]): Set<string> {
  const safe = names.filter((name) => {
    const levels = name.split("/");
    return name.length <= KEY_PATH_CHARS_MAX && levels.length <= KEY_LEVELS_MAX && levels.every(isPortable);
  });
  const foldersOf = (name: string): string[] => Array.from(name.matchAll(/\//g), ({ index }) => name.slice(0, index));
  const folders = new Set(safe.flatMap(foldersOf));
  const foldedFolders = new Set(Array.from(folders, foldedPath));
  const files = safe.filter((name) => !foldedFolders.has(foldedPath(name)));
  const spellings = new Map<string, number>();
  for (const path of [...folders, ...files])
    spellings.set(foldedPath(path), (spellings.get(foldedPath(path)) ?? 0) + 1);
  return new Set(files.filter((name) => [...foldersOf(name), name].every((at) => spellings.get(foldedPath(at)) === 1)));
}

function writeKeys(files: Files, keys: readonly StackRecord[]): void {
  const usable = usablePaths(keys.map(({ name }) => name));
  const blocks: [string, RecordBody][] = [];
  for (const { name, body, secrets, isSeed } of keys) {
    const block: Record<string, unknown> = {};
    const value = valueOfKey(body);
    const file = usable.has(name) ? fileOfValue(value) : null;
    if (secrets?.[0]) block["from_env"] = secrets[0].variable;
    else if (file !== null) files.set(`keys/${name}`, file);
    else if (isUtf8(value)) block["value"] = text(value);
    else block["base64"] = body["Value"];
    if (body["Flags"]) block["flags"] = body["Flags"];
    if (isSeed) block["seed"] = true;
    if (Object.keys(block).length > 0) blocks.push([name, block]);
  }
  if (blocks.length > 0) files.set("keys.json", jsonFile({ key: Object.fromEntries(blocks) }));
}

function writePolicies(files: Files, policies: readonly StackRecord[]): void {
  const usable = usablePaths(policies.map(({ name }) => `${name}.hcl`));
  const blocks: [string, RecordBody][] = [];
  for (const policy of policies) {
    const { Rules = "", Description, Datacenters } = written(policy);
    const isFile = typeof Rules === "string" && survivesInFile(Rules) && usable.has(`${policy.name}.hcl`);
    if (isFile) files.set(`acl/policies/${policy.name}.${/^\s*\{/.test(Rules) ? "json" : "hcl"}`, utf8(Rules));
    const block = {
      description: Description ?? undefined,
      datacenters: Datacenters ?? undefined,
      rules: isFile ? undefined : Rules,
    };
    if (Object.values(block).some((value) => value !== undefined)) blocks.push([policy.name, block]);
  }
  if (blocks.length > 0) files.set("acl/policies.json", jsonFile({ policy: Object.fromEntries(blocks) }));
}
