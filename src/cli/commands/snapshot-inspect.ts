// `snapshot inspect`: summarises a snapshot file without contacting a cluster.
import { startsAsFrames } from "../../codec/snapshot-frame.ts";
import { encode } from "../../codec/value.ts";
import { unpackSnapshotFile } from "../../server/snapshots/pack-snapshot-file.ts";
import { TABLES } from "../../state/schema.ts";
import { stringifyJson } from "../../util/json.ts";
import { isConsulState, type SnapshotMeta } from "../../util/snapshot-tar.ts";
import type { CliCommand, Invocation } from "../command.ts";
import { CliError } from "../command.ts";
import { attempt } from "../error-text.ts";
import { openSnapshot, recordsOf } from "../snapshot-file.ts";
import { wideColumns } from "../table.ts";

/** Maps our tables to Consul's record type names. */
const typeNames: ReadonlyMap<string, string> = new Map([
  ...TABLES.map(({ name, label }): [string, string] => [name, label]),
  ["tombstones", "Tombstone"],
  ["topics", "Index"],
]);

interface SnapshotContent {
  meta: SnapshotMeta;
  stateBytes: number;
  /** False if the records are neither ours nor Consul's. */
  readable: boolean;
}

/** One row of the report: the number and total size of the records of one type, or of the keys under one prefix. */
interface Sum {
  Name: string;
  Count: number;
  /** Bytes. */
  Sum: number;
}

export const snapshotInspect: CliCommand = {
  name: "snapshot inspect",
  synopsis: "Shows what a snapshot file holds",
  operands: "[options] FILE",
  help: `Shows a snapshot's log position and its size by record type; "-" reads
standard input. The file may also be a snapshot of Consul.

    $ proconsul snapshot inspect -kvdetails backup.snap`,
  flags: [
    { name: "format", type: "string", placeholder: "format", usage: '"pretty" or "json". The default is pretty.' },
    { name: "kvdepth", type: "int", placeholder: "int", usage: "With -kvdetails: levels of keys. The default is 2." },
    { name: "kvdetails", type: "bool", usage: "Show the space used by keys, by prefix." },
    { name: "kvfilter", type: "string", placeholder: "prefix", usage: "With -kvdetails: only keys with this prefix." },
  ],
  async run(call) {
    const { flags } = call;
    const path = call.operand("FILE");
    const format = flags.string("format", "pretty");
    if (format !== "pretty" && format !== "json") throw new CliError(`Invalid format: ${format}`);
    if (format === "json") call.io.printsData?.();
    const kvDepth = flags.number("kvdepth", 2);
    const kvFilter = flags.string("kvfilter");
    const types = new Map<string, Sum>();
    const keys = new Map<string, Sum>();
    const file = await openSnapshot(call, path);
    const content = await attempt("Error reading snapshot", () =>
      measure(call, file, (type, bytes, key) => {
        add(types, type, bytes);
        if (typeof key === "string" && key.startsWith(kvFilter))
          add(keys, key.split("/").slice(0, kvDepth).join("/"), bytes);
      }),
    );
    const typeSums = bySize(types);
    const keySums = flags.bool("kvdetails") ? bySize(keys) : null;
    call.print(format === "json" ? jsonReport(content, typeSums, keySums) : textReport(content, typeSums, keySums));
    if (!content.readable) call.warn("Another program wrote the records, so they are not listed.");
    return 0;
  },
};

/** Calls `count` with the type and size of each record, and with its name if it is a key. */
async function measure(
  call: Invocation,
  file: Uint8Array,
  count: (type: string, bytes: number, key: unknown) => void,
): Promise<SnapshotContent> {
  const { meta, state } = await unpackSnapshotFile(file);
  const content = { meta, stateBytes: state.length, readable: true };
  if (isConsulState(state)) {
    await (await call.features.consulSnapshots()).measure(state, count);
    return content;
  }
  if (!startsAsFrames(state)) return { ...content, readable: false };
  for (const record of recordsOf(state)) {
    const type = typeNames.get(record.table);
    if (type !== undefined) count(type, encode(record).length, record.table === "kv" ? record.record.Key : null);
  }
  return content;
}

function add(sums: Map<string, Sum>, name: string, bytes: number): void {
  const sum = sums.getOrInsert(name, { Name: name, Count: 0, Sum: 0 });
  sum.Count += 1;
  sum.Sum += bytes;
}

/** Sorts by size, largest first. */
function bySize(sums: Map<string, Sum>): Sum[] {
  return [...sums.values()].sort((a, b) => b.Sum - a.Sum || (a.Name < b.Name ? -1 : 1));
}

function total(sums: readonly Sum[], field: "Count" | "Sum"): number {
  return sums.reduce((sum, row) => sum + row[field], 0);
}

function jsonReport({ meta, stateBytes }: SnapshotContent, types: Sum[], keys: Sum[] | null): string {
  const { ID, Index, Term, Version } = meta;
  const report = {
    Meta: { ID, Size: stateBytes, Index, Term, Version },
    Stats: types,
    StatsKV: keys,
    ...(keys === null ? {} : { TotalCountKV: total(keys, "Count") }),
    TotalSize: total(types, "Sum"),
    TotalSizeKV: total(keys ?? [], "Sum"),
  };
  return stringifyJson(report, true);
}

function textReport({ meta, stateBytes, readable }: SnapshotContent, types: Sum[], keys: Sum[] | null): string {
  const head = [
    [" ID", meta.ID],
    [" Size", String(stateBytes)],
    [" Index", String(meta.Index)],
    [" Term", String(meta.Term)],
    [" Version", String(meta.Version)],
  ];
  const parts = [wideColumns(head)];
  if (readable) parts.push(sumTable(" Type", types));
  if (keys !== null && readable) parts.push(sumTable(" Key Name", keys));
  return parts.join("\n\n");
}

function sumTable(header: string, sums: readonly Sum[]): string {
  const rule = [" ----", "----", "----"];
  return wideColumns([
    [header, "Count", "Size"],
    rule,
    ...sums.map((sum) => [` ${sum.Name}`, String(sum.Count), byteSize(sum.Sum)]),
    rule,
    [" Total", "", byteSize(total(sums, "Sum"))],
  ]);
}

/** "512B", "1.7KB", "3MB". */
function byteSize(bytes: number): string {
  const units = ["B", "KB", "MB", "GB", "TB"];
  let unit = 0;
  let size = bytes;
  while (size >= 1024 && unit < units.length - 1) {
    size /= 1024;
    unit += 1;
  }
  return `${unit === 0 ? size : size.toFixed(1).replace(/\.0$/, "")}${units[unit]}`;
}
