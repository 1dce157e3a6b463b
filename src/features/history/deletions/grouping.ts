// Turns a folder's rows into deletions as a person sees them. One deletion may take many writes: a large folder goes
// in batches, and a script may delete one key at a time.
import type { Author } from "../../../state/command.ts";
import type { KVEntry } from "../../../types/records.ts";
import { crc32c } from "../../../util/crc32c.ts";
import { isForgotten } from "../journal/kept-records.ts";
import { OWN_VALUE_BYTES_MAX } from "../journal/later-values.ts";
import type { JournalEntry } from "../journal/rows.ts";

/** After a longer pause, the next deleted key begins another deletion. */
const PAUSE_MS_MAX = 10_000;

/** Keys that were deleted together. None of them was written between `firstIndex` and its own deletion. */
export interface KeyGroup {
  readonly keys: Set<string>;
  /** How many of them have no old value in the journal. */
  lacking: number;
  /** How many of them a later deletion has too. */
  superseded: number;
  firstIndex: number;
  firstMs: number;
  readonly lastIndex: number;
  readonly by: Author | undefined;
}

/** What matters of one write. */
interface Write extends Pick<JournalEntry, "index" | "atMs" | "by"> {
  readonly deleted: { key: string; content: string | null; session: string | undefined }[];
  /** How many keys it created with each content. */
  readonly created: Map<string | null, number>;
  readonly endedSessions: Set<string>;
  /** It wrote a key that the open group deleted later. */
  precedesGroup: boolean;
}

/**
 * A fingerprint of a key's value and flags, by which a move to another key is recognised. Null if the value is
 * forgotten. The row of a large new value has only its size, so large values are compared by size.
 */
function contentOf(entry: KVEntry): string | null {
  if (isForgotten(entry)) return null;
  const { Flags, Value } = entry;
  const isSmall = Value instanceof Uint8Array && Value.length <= OWN_VALUE_BYTES_MAX;
  return `${Flags}/${Value.length}/${isSmall ? crc32c(Value) : ""}`;
}

/** Takes all rows of some writes, newest first. */
export class DeletionGrouper {
  readonly #groups: KeyGroup[] = [];
  readonly #deletedLater = new Set<string>();
  #open: KeyGroup | null = null;
  #write: Write | null = null;

  /** @param isWanted the key is in the folder, and missing now. Other keys matter only as the target of a move. */
  add({ index, atMs, by, table, key, before, after, expiresAtMs }: JournalEntry, isWanted: boolean): void {
    if (this.#write?.index !== index) this.#endWrite();
    this.#write ??= {
      index,
      atMs,
      by,
      deleted: [],
      created: new Map(),
      endedSessions: new Set(),
      precedesGroup: false,
    };
    const write = this.#write;
    if (table === "sessions") {
      if (after === null) write.endedSessions.add(key);
      return;
    }
    write.precedesGroup ||= this.#open?.keys.has(key) === true;
    if (before === null) {
      const content = contentOf(after as KVEntry);
      if (content !== null) write.created.set(content, (write.created.get(content) ?? 0) + 1);
    } else if (after === null && expiresAtMs === undefined && isWanted)
      write.deleted.push({ key, content: contentOf(before as KVEntry), session: (before as KVEntry).Session });
  }

  /** The deletions, newest first. */
  finish(): KeyGroup[] {
    this.#endWrite();
    return this.#groups;
  }

  #endWrite(): void {
    const write = this.#write;
    this.#write = null;
    if (write === null) return;
    const { index, atMs, by, created, endedSessions } = write;
    const lost = write.deleted.filter(({ content, session }) => {
      // A key that goes with its session was meant to go. One whose content appears elsewhere was moved.
      if (session !== undefined && endedSessions.has(session)) return false;
      const copies = created.get(content) ?? 0;
      if (copies > 0) created.set(content, copies - 1);
      return copies === 0;
    });
    const open = this.#open;
    const isApart = open !== null && (open.firstMs - atMs > PAUSE_MS_MAX || String(open.by) !== String(by));
    if (write.precedesGroup || (isApart && lost.length > 0)) this.#open = null;
    if (lost.length === 0) return;
    if (this.#open === null) {
      this.#open = {
        keys: new Set(),
        lacking: 0,
        superseded: 0,
        firstIndex: index,
        firstMs: atMs,
        lastIndex: index,
        by,
      };
      this.#groups.push(this.#open);
    }
    const group = Object.assign(this.#open, { firstIndex: index, firstMs: atMs });
    for (const { key, content } of lost) {
      group.keys.add(key);
      if (content === null) group.lacking += 1;
      if (this.#deletedLater.has(key)) group.superseded += 1;
      this.#deletedLater.add(key);
    }
  }
}
