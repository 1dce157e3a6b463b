// release.txt: the records that leave the stack without being deleted.
import { CONFIG_ENTRY_KINDS, isConfigEntryKind } from "../../../types/config-entry-kinds.ts";
import { quote } from "../../../util/quote.ts";
import { type RecordKindName, KINDS, type Named, type Release } from "../types.ts";
import type { Layer } from "./layer.ts";
import { expectedNames } from "./problems.ts";
import { textOf } from "./source.ts";
import type { FoundFile } from "./walk.ts";

const LINES_MAX = 1000;

/** Reads the file. Each line names a record as a plan does. */
export function readReleases(layer: Layer, file: FoundFile): void {
  const { problems, releases } = layer;
  for (const [at, line] of (textOf(file, problems) ?? "").split("\n").entries()) {
    const place = { path: file.path, line: at + 1 };
    const [, word, name = ""] = /^([^\s#]+)\s*(.*)/.exec(line.trim()) ?? [];
    if (word === undefined) continue;
    if (releases.length === LINES_MAX)
      return problems.add(place, `at most ${LINES_MAX} lines are read: end a name with * to release many records`);
    if (name === "") problems.add(place, 'expected a kind and a name, such as "key flags/banner"');
    else if (isConfigEntryKind(word)) releases.push({ kind: "config", name: `${word}/${name}`, place });
    else if (KINDS.includes(word as RecordKindName)) releases.push({ kind: word as RecordKindName, name, place });
    else problems.add(place, `unknown kind ${quote(word)}; ${expectedNames(word, [...KINDS, ...CONFIG_ENTRY_KINDS])}`);
  }
}

/** True if the line names the record. */
export const isReleasedBy = (line: Release, { kind, name }: Named): boolean =>
  line.kind === kind && (line.name === name || (line.name.endsWith("*") && name.startsWith(line.name.slice(0, -1))));
