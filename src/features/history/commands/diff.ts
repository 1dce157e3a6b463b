// `diff`: reads a subject at an earlier moment and now, and prints the difference. `undo` shows its plan the same way.
import { type Invocation, UsageError } from "../../../cli/command.ts";
import { printableLine } from "../../../cli/escape-control-characters.ts";
import type { CommandClient } from "../../../client/command-client.ts";
import type { Read, ReadOptions } from "../../../client/transport.ts";
import type { KeyValue } from "../../../client/types.ts";
import { sameData } from "../../../state/deep-equal.ts";
import type { KeyFields } from "../../../types/key-fields.ts";
import type { ConfigEntry, HealthCheck, Node, NodeService } from "../../../types/records.ts";
import { text } from "../../../util/bytes.ts";
import { isSecret, shownRecord } from "../../../util/secrets.ts";
import { without } from "../journal/kept-records.ts";
import { entryName, type CommandSubject, subjectOf } from "./subject-operands.ts";
import { changedLines, recordLines, valueLines } from "./text-diff.ts";

declare type _Keys = KeyFields<{ ExpiresAtMs: "such a key is left out" }>;

/** A record as lines of text. `hidden` is what else it holds: that is compared, but not shown. */
interface Item {
  readonly lines: readonly string[];
  readonly hidden?: unknown;
}

/** Records by name. */
export type Items = ReadonlyMap<string, Item>;

/** Runs the command. */
export async function showDiff(call: Invocation): Promise<number> {
  const subject = subjectOf(call, Object.keys(READERS));
  const at = call.moment("at");
  if (at === undefined) throw new UsageError("Missing -at, such as -at=10m");
  const client = await call.client();
  const read = READERS[subject.area]!;
  const then = await read(client, subject, { ...call.reads, at });
  const present = await read(client, subject, call.reads);
  call.print(differences(then.value, present.value).join("\n") || "No differences.");
  if (then.filteredByAcls || present.filteredByAcls) call.warn("Records that your token may not read are left out.");
  return 0;
}

/** One paragraph for each record that differs. */
export function differences(from: Items, to: Items): string[] {
  return [...new Set([...from.keys(), ...to.keys()])].sort().flatMap((name) => {
    const before = from.get(name);
    const after = to.get(name);
    if (sameData(before, after)) return [];
    const lines = changedLines(before?.lines ?? [], after?.lines ?? []);
    const title = `${name}: ${before === undefined ? "created" : after === undefined ? "deleted" : "changed"}`;
    return [[title, ...lines].map(printableLine).join("\n  ")];
  });
}

/** Reads a key or a folder. */
export async function readKeyValues(
  { kv }: CommandClient,
  { name, recurse }: CommandSubject,
  options: ReadOptions,
): Promise<Read<Map<string, KeyValue>>> {
  const read = await (recurse ? kv.list(name, options) : kv.get(name, options));
  return { ...read, value: new Map([read.value ?? []].flat().map((entry) => [entry.Key, entry])) };
}

/** The values and flags of keys as items. The past has no expiring keys, so they are left out. */
export const keyItems = (entries: ReadonlyMap<string, KeyValue>): Items =>
  new Map([...entries].flatMap(([key, entry]) => (entry.ExpiresAt === undefined ? [[key, keyItem(entry)]] : [])));

async function readKeys(client: CommandClient, subject: CommandSubject, options: ReadOptions): Promise<Read<Items>> {
  const read = await readKeyValues(client, subject, options);
  return { ...read, value: keyItems(read.value) };
}

function keyItem({ Key, Value, Flags }: KeyValue): Item {
  const lines = (isSecret(Key, text(Value)) ? null : valueLines(Value)) ?? [`(${Value.length} B, not shown)`];
  return { lines: Flags === 0 ? lines : [...lines, `(flags ${Flags})`], hidden: Value };
}

const recordItem = (record: object): Item => ({
  lines: recordLines(shownRecord(record)),
  hidden: without(record, ["CreateIndex", "ModifyIndex", "Hash"]),
});

/** Configuration entries as items. */
export function entryItems(entries: ConfigEntry | readonly ConfigEntry[] | null): Items {
  const item = (entry: ConfigEntry): Item => recordItem(without(entry, ["Kind", "Name"]));
  return new Map([entries ?? []].flat().map((entry) => [`${entry.Kind}/${entry.Name}`, item(entry)]));
}

async function readEntries(
  { config }: CommandClient,
  subject: CommandSubject,
  options: ReadOptions,
): Promise<Read<Items>> {
  const [kind, name] = entryName(subject);
  if (kind === "") throw new UsageError("Missing KIND or KIND/NAME argument");
  const read = await (name === "" ? config.list(kind, options) : config.get(kind, name, options));
  return { ...read, value: entryItems(read.value) };
}

async function readHealth(
  { health }: CommandClient,
  { name }: CommandSubject,
  options: ReadOptions,
): Promise<Read<Items>> {
  const status = ({ CheckID, Status }: Pick<HealthCheck, "CheckID" | "Status">): string => `${CheckID}: ${Status}`;
  if (name === "") {
    const all = await health.state("any", options);
    return {
      ...all,
      value: new Map(all.value.map((check) => [`${check.Node}/${check.CheckID}`, { lines: [check.Status] }])),
    };
  }
  const read = await health.service(name, options);
  return {
    ...read,
    value: new Map(
      read.value.map((each) => [`${each.Node.Node}/${each.Service.ID}`, { lines: each.Checks.map(status) }]),
    ),
  };
}

async function readCatalog(
  { transport }: CommandClient,
  { name }: CommandSubject,
  options: ReadOptions,
): Promise<Read<Items>> {
  // No other route has all nodes with their services.
  const read = await transport.read<(Node & { Services: NodeService[] | null })[]>("internal/ui/nodes", options);
  const value = new Map<string, Item>();
  for (const node of read.value) {
    if (name !== "" && node.Node.toLowerCase() !== name.toLowerCase()) continue;
    value.set(node.Node, recordItem(without(node, ["Node", "Services", "Checks"])));
    for (const service of node.Services ?? []) value.set(`${node.Node}/${service.ID}`, recordItem(service));
  }
  return { ...read, value };
}

const READERS: Readonly<Record<string, typeof readKeys>> = {
  kv: readKeys,
  health: readHealth,
  catalog: readCatalog,
  config: readEntries,
};
