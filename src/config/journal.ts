// The `journal` block (docs/history.md).
import { parseAgeMs } from "../util/moment.ts";
import { quote } from "../util/quote.ts";
import type { SettingReader } from "./setting-reader.ts";

/** The bounds of a server's journal. */
export interface JournalConfig {
  /** 0 turns the journal off. */
  keepMs: number;
  bytesMax: number;
  /** Prefixes of keys that the journal leaves out. */
  exclude: string[];
  /** The access to a key that its deleted and overwritten values need. */
  oldValues: "read" | "write";
}

/** Reads the block, and adds any errors to the reader. A development agent's journal is in memory, so it is smaller. */
export function journalConfig(reader: SettingReader, isDev: boolean): JournalConfig {
  const keep = reader.string("journal.keep");
  const keepMs = parseAgeMs(keep) ?? -1;
  if (keepMs !== 0 && keepMs < 60_000)
    reader.errors.push(`journal.keep: use a minute or more, such as "90d", or "0" for no journal, not ${quote(keep)}`);
  const size = reader.string("journal.max_size") || (isDev ? "16MB" : "256MB");
  const [, count = "0", unit = "M"] = /^(\d{1,6}) ?([MG])i?B$/i.exec(size) ?? [];
  const bytesMax = Number(count) * 1024 ** (unit.toUpperCase() === "G" ? 3 : 2);
  if (bytesMax === 0) reader.errors.push(`journal.max_size: use a size such as "256MB" or "2GB", not ${quote(size)}`);
  const exclude = reader.strings("journal.exclude");
  for (const prefix of exclude)
    if (prefix.startsWith("/") || prefix.endsWith("*"))
      reader.errors.push(`journal.exclude: use a plain prefix of keys, such as "locks/", not ${quote(prefix)}`);
  const access = reader.string("journal.old_values");
  if (access !== "read" && access !== "write")
    reader.errors.push(`journal.old_values: use "read" or "write", not ${quote(access)}`);
  return { keepMs, bytesMax, exclude, oldValues: access === "read" ? "read" : "write" };
}
