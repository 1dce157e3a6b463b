// Reads a folder as one list of wanted records, with all that is wrong with it.
import { quote } from "../../../util/quote.ts";
import { hasCheckQuery } from "../check-query.ts";
import type { Variables } from "../secrets.ts";
import {
  idOf,
  type RecordKindName,
  KINDS,
  type FilePlace,
  type FileProblem,
  type Stack,
  type WantedRecord,
} from "../types.ts";
import { readEntry } from "./config-entries.ts";
import { MODULE_NAME, type ModuleSettings, readModule } from "./config-module.ts";
import { STRUCTURED } from "./file-names.ts";
import { labelled, nameOfFile, readKey, readKeyFile, readPolicyBlock, readPolicyFile } from "./keys-and-policies.ts";
import { EXPORT_ADVICE, isKvExport } from "./kv-export.ts";
import { type Draft, identityOf, Layer, resolved } from "./layer.ts";
import { marksOf } from "./marks.ts";
import { expectedNames, Problems, shownPlace } from "./problems.ts";
import { readReleases } from "./release.ts";
import { readAuthMethod, readBindingRule, readQuery, readRole } from "./route-bodies.ts";
import { readService } from "./services.ts";
import { isData, parsed, recordsAt, type Spot } from "./source.ts";
import { type FolderEntry, type FolderFiles, FolderWalk, type FoundFile } from "./walk.ts";

export type { FolderFiles } from "./walk.ts";

/** How to read a folder. */
export interface FolderOptions {
  /** "" for none. */
  readonly env: string;
  readonly variables: Variables;
  /** A variable that is not set counts as empty, and is no problem. */
  readonly allowsUnset?: boolean;
}

type FileReader = (layer: Layer, file: FoundFile) => void;
/** What a folder may hold. A name that ends in a slash is that of a folder. */
type Layout = ReadonlyMap<string, FileReader | Layout>;

const records =
  (read: (layer: Layer, spot: Spot, fileName?: string) => void): FileReader =>
  (layer, file) => {
    const spot = parsed(file, layer.problems);
    if (spot === null) return;
    const fileName = Array.isArray(spot.value) ? undefined : nameOfFile(file);
    for (const record of recordsAt(spot)) read(layer, record, fileName);
  };

const blocks =
  (word: string, read: (layer: Layer, name: string, spot: Spot) => void): FileReader =>
  (layer, file) => {
    const spot = parsed(file, layer.problems);
    if (spot !== null) for (const [name, block] of labelled(spot, word)) read(layer, name, block);
  };

const LAYOUT: Layout = new Map<string, FileReader | Layout>([
  ["keys/", readKeyFile],
  ["keys.hcl", blocks("key", readKey)],
  ["keys.json", blocks("key", readKey)],
  ["config/", records(readEntry)],
  ["services/", records(readService)],
  [
    "acl/",
    new Map([
      ["policies/", readPolicyFile],
      ["policies.hcl", blocks("policy", readPolicyBlock)],
      ["policies.json", blocks("policy", readPolicyBlock)],
      ["roles/", records(readRole)],
      ["auth-methods/", records(readAuthMethod)],
      ["binding-rules/", records(readBindingRule)],
    ]),
  ],
  ["queries/", records(readQuery)],
  ["release.txt", readReleases],
]);

/** What a repository or a package has beside the stack. */
const OF_A_PROJECT =
  /\.md$|^(?:licen[cs]e(?:\.txt)?|codeowners|node_modules|(?:package|package-lock|tsconfig|deno)\.jsonc?|pnpm-lock\.yaml|\w+\.lockb?)$/i;
const IN_CATALOG: ReadonlySet<RecordKindName> = new Set(["node", "service", "url"]);
const SCRIPT = /\.[cm]?[jt]s$/;

const labelOf = ({ name, isDirectory }: FolderEntry): string => (isDirectory ? `${name}/` : name);
const isModule = (entry: FolderEntry): boolean => MODULE_NAME.test(labelOf(entry));
const whole = (path: string): FilePlace => ({ path, line: 0 });
const isExport = async (walk: FolderWalk, entry: FolderEntry): Promise<boolean> =>
  !entry.isDirectory && isKvExport(await walk.read(entry));

async function readEntries(
  walk: FolderWalk,
  layer: Layer,
  entries: readonly FolderEntry[],
  layout: Layout,
  also: string[],
): Promise<void> {
  for (const entry of entries) {
    const reader = layout.get(labelOf(entry));
    if (reader === undefined) {
      if (OF_A_PROJECT.test(entry.name)) continue;
      const expected = expectedNames(labelOf(entry), [...layout.keys(), ...also]);
      const unknown = `unknown ${entry.isDirectory ? "folder" : "file"}; ${expected}`;
      layer.problems.add(whole(entry.path), (await isExport(walk, entry)) ? EXPORT_ADVICE : unknown);
    } else if (typeof reader !== "function") await readEntries(walk, layer, await walk.list(entry.path), reader, []);
    else
      for (const file of entry.isDirectory ? await walk.filesBelow(entry.path) : [await walk.read(entry)])
        if (file !== null) reader(layer, file);
  }
}

/** What is at the top of a folder. */
interface Top {
  readonly entries: readonly FolderEntry[];
  readonly modulePath: string | undefined;
  readonly settings: ModuleSettings;
  readonly envFolders: readonly FolderEntry[];
  readonly environments: string[];
}

async function readTop(files: FolderFiles, walk: FolderWalk, dir: string, env: string, layer: Layer): Promise<Top> {
  const all = await walk.list(dir);
  const [module, ...others] = all.filter(isModule);
  for (const { path } of others) layer.problems.add(whole(path), `there is also ${module!.name}: keep only one`);
  const settings = module ? await readModule(files, module.path, env, layer) : { takesEnv: false };
  const envs = all.find((entry) => labelOf(entry) === "env/");
  const inEnvs = envs ? await walk.list(envs.path) : [];
  for (const { path, name, isDirectory } of inEnvs)
    if (!isDirectory && !OF_A_PROJECT.test(name))
      layer.problems.add(whole(path), "expected a folder for each environment, such as env/production/");
  const envFolders = inEnvs.filter(({ isDirectory }) => isDirectory);
  return {
    // The module may import the scripts beside it.
    entries: all.filter((entry) => entry !== envs && !(module && SCRIPT.test(labelOf(entry)))),
    modulePath: module?.path,
    settings,
    envFolders,
    environments: [...new Set([...envFolders.map(({ name }) => name), ...(settings.environments ?? [])])].sort(),
  };
}

/**
 * Reads the folder as `options.env` sees it. If there are problems, the stack is incomplete and must not be applied.
 */
export async function readFolder(
  files: FolderFiles,
  dir: string,
  options: FolderOptions,
): Promise<{ stack: Stack; problems: FileProblem[] }> {
  const { env, variables } = options;
  const problems = new Problems();
  if (!(await files.stat(dir))?.isDirectory) {
    problems.add(whole(dir), "there is no such folder");
    return { stack: { name: "", env, records: [] }, problems: problems.list(dir) };
  }
  const walk = new FolderWalk(files, problems, dir);
  const base = new Layer(problems, variables);
  const overlay = new Layer(problems, variables);
  const top = await readTop(files, walk, dir, env, base);
  await readEntries(walk, base, top.entries, LAYOUT, ["env/", "proconsul.config.ts"]);
  const own = top.envFolders.find(({ name }) => name === env);
  if (own) await readEntries(walk, overlay, await walk.list(own.path), LAYOUT, []);
  const known = top.environments;
  if (env !== "" && !known.includes(env) && !(top.settings.takesEnv && known.length === 0)) {
    const advice = known.length > 0 ? `the folder has ${known.map(quote).join(", ")}` : "the folder has none in env/";
    problems.add(whole(dir), `unknown environment ${quote(env)}; ${advice}`);
  }
  const real = await walk.realPath(dir);
  const all = wanted(combined(base, overlay), options, problems);
  const releases = [...base.releases, ...overlay.releases];
  const places = new Map(all.map((record) => [idOf(record), record.place]));
  for (const line of releases)
    if (places.has(idOf(line)))
      problems.add(
        line.place,
        `${idOf(line)} is still in ${shownPlace(places.get(idOf(line))!)}: remove one of the two`,
      );
  const name = stackName(dir, real, top, problems);
  const marks = await marksOf(files, dir, real, problems);
  const stack = { name, env, records: all, marks, releases, warnings: problems.warnings };
  return { stack, problems: problems.list(dir) };
}

function stackName(dir: string, real: string, top: Top, problems: Problems): string {
  const name = top.settings.name ?? (real.split(/[/\\]/).findLast(Boolean) ?? "").normalize("NFC");
  // It becomes one level of a key.
  if (!/^(?!\.\.?$| )[^/\p{Cc}\p{Cs}]{1,128}(?<! )$/u.test(name))
    problems.add(
      whole(top.modulePath ?? dir),
      `${quote(name)} cannot name a stack: set a name such as "infra" in proconsul.config.ts`,
    );
  return name;
}

function combined(base: Layer, overlay: Layer): Draft[] {
  const { problems } = base;
  const drafts = new Map([...base.drafts, ...overlay.drafts]);
  for (const [id, mark] of new Map([...base.marks, ...overlay.marks])) {
    const draft = drafts.get(id);
    const { kind, name, place, body, isSeed } = mark;
    const expected = kind === "key" ? `value, base64, from_env or a file in keys/` : `rules or a file in acl/policies/`;
    if (draft === undefined) problems.add(place, `${kind} ${quote(name)} has no content: expected ${expected}`);
    else {
      const more = { ...(isSeed && { isSeed }), ...(problems.outside.has(place.path) && { place }) };
      drafts.set(id, { ...draft, body: { ...draft.body, ...body }, ...more });
    }
  }
  for (const { kind, name, body, place } of drafts.values()) {
    if (kind !== "node" && kind !== "service") continue;
    const node = kind === "node" ? name : (body["Node"] as string);
    const found = drafts.get(identityOf({ kind: "node", name: node }));
    if (kind === "node" ? !body["Address"] : found === undefined)
      problems.add(place, `node ${quote(node)} has no Address: expected one here, or in another file that names it`);
    else if (found!.name !== node) problems.add(place, `node ${quote(node)} is also spelt ${quote(found!.name)}`);
  }
  return [...drafts.values()];
}

/** In the order of `KINDS`, and then by name, so that the order of the files does not matter. */
function wanted(drafts: Draft[], { variables, allowsUnset }: FolderOptions, problems: Problems): WantedRecord[] {
  drafts.sort((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) || (a.name < b.name ? -1 : 1));
  return drafts.map((draft) => {
    const { record, sources, unset } = resolved(draft, variables);
    for (const { variable, place } of allowsUnset ? [] : unset)
      if (variable !== "") problems.add(place, `the environment variable ${variable} is not set, or is empty`);
    const query = hasCheckQuery(record.body) ? record.body["CheckPath"] : null;
    for (const { variable, place } of IN_CATALOG.has(draft.kind) ? sources : [])
      if (variables[variable] !== query)
        problems.warn(
          place,
          `the value of ${variable} will be readable in the catalog, and perhaps in a check's output`,
        );
    return problems.outside.has(draft.place.path) ? { ...record, isOutside: true } : record;
  });
}

/** The names that `-env` may have, sorted. */
export async function environmentsOf(files: FolderFiles, dir: string): Promise<string[]> {
  const layer = new Layer(new Problems(), {});
  return (await readTop(files, new FolderWalk(files, layer.problems, dir), dir, "", layer)).environments;
}

/** Tells a stack from an agent's configuration directory, which has its files of HCL or JSON at the top. */
export async function isStackFolder(files: FolderFiles, dir: string): Promise<boolean> {
  const problems = new Problems();
  const walk = new FolderWalk(files, problems, dir);
  const entries = await walk.list(dir);
  if (entries.some(isModule)) return true;
  for (const entry of entries) {
    if (!STRUCTURED.test(labelOf(entry)) || OF_A_PROJECT.test(entry.name)) continue;
    if (await isExport(walk, entry)) return true;
    const file = LAYOUT.has(entry.name) ? await walk.read(entry) : undefined;
    // An agent may have a keys.hcl too. One that cannot be parsed is an error either way.
    const data = file && parsed(file, problems)?.value;
    if (file === undefined || (isData(data) && Object.keys(data).some((key) => key.toLowerCase() !== "key")))
      return false;
  }
  return entries.some((entry) => LAYOUT.has(labelOf(entry)) || labelOf(entry) === "env/");
}
