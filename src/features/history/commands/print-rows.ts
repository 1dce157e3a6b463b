// Prints the journal's rows as a table.
import { lostItsTtl } from "../../../causes/changes.ts";
import { localTime } from "../../../cli/moment.ts";
import { printableLine } from "../../../cli/escape-control-characters.ts";
import { columns } from "../../../cli/table.ts";
import type { JournalRow } from "../../../types/journal.ts";
import { clipped, recordLines, shortChange, valueLines } from "./text-diff.ts";

type Side = NonNullable<JournalRow["After"]>;

const UNITS = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
  ["s", 1000],
] as const;

/** @param showsWhat adds a column that names each row's record. */
export function rowsTable(rows: readonly JournalRow[], nowMs: number, showsWhat: boolean): string {
  const lines = rows.map((row) => {
    const { Name, Accessor, Reason, Address, Agent } = row.By ?? {};
    const atMs = Date.parse(row.Time);
    const [unit, unitMs] = UNITS.find(([, ms]) => nowMs - atMs >= ms) ?? UNITS[3];
    return [
      String(row.Index),
      localTime(atMs).replace(localTime(nowMs).slice(0, 11), ""),
      `${Math.max(0, Math.floor((nowMs - atMs) / unitMs))} ${unit} ago`,
      clipped(Name ?? Accessor ?? Reason ?? "-", 40),
      [Address, Agent].filter(Boolean).join(", ") || "-",
      ...(showsWhat ? [`${row.Kind} ${row.Key}`] : []),
      changeText(row),
    ].map(printableLine);
  });
  return columns([["Index", "When", "", "Who", "From", ...(showsWhat ? ["What"] : []), "Change"], ...lines]);
}

function changeText(row: JournalRow): string {
  const { Kind, Before, After, ExpiresAt } = row;
  if (Kind === "restore") return "restored from a snapshot";
  if (Kind === "forget") return "old values forgotten";
  if (ExpiresAt !== undefined) return `given a TTL, until ${localTime(Date.parse(ExpiresAt))}`;
  if (After === null) return "deleted";
  if (lostItsTtl(row)) return `TTL removed, ${sizeText(After)}`;
  if (Kind === "kv") return keyChange(Before, After);
  if (Kind === "check")
    return `${Before === null ? "created," : `${Before["Status"] as string} →`} ${After["Status"] as string}  ${clipped(After["Output"] as string)}`;
  if (Before !== null && (Before["Withheld"] || After["Withheld"])) return "changed, not shown";
  return Before === null ? "created" : shortChange(recordLines(Before), recordLines(After)) || "changed";
}

function keyChange(before: Side | null, after: Side): string {
  const parts = [before === null ? `created, ${sizeText(after)}` : valueChange(before, after)];
  if (before !== null && before["Flags"] !== after["Flags"])
    parts.push(`flags ${String(before["Flags"])} → ${String(after["Flags"])}`);
  if (before?.["Session"] !== after["Session"])
    parts.push(after["Session"] ? `locked by ${after["Session"] as string}` : "unlocked");
  return parts.filter(Boolean).join(", ") || "rewritten";
}

const valueIn = (side: Side): Uint8Array => Uint8Array.fromBase64((side["Value"] as string | null) ?? "");

const sizeText = (side: Side): string =>
  side["Withheld"] === "forgotten"
    ? `value ${side["Skipped"] ? "skipped" : "not kept"}`
    : `${(side["Size"] as number | undefined) ?? valueIn(side).length} B`;

function valueChange(before: Side, after: Side): string {
  if (before["Skipped"]) return "changed in a flood, old value skipped";
  if (after["Withheld"] === "forgotten" && !after["Skipped"]) return "changed, value not kept";
  const sizes = `${sizeText(before)} → ${sizeText(after)}`;
  if (before["Withheld"] || after["Withheld"]) return `${sizes}, not shown`;
  if (before["Value"] === after["Value"]) return "";
  const old = valueLines(valueIn(before));
  const next = valueLines(valueIn(after));
  return old && next ? shortChange(old, next) : sizes;
}
