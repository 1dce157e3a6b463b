// Encoded sizes of updates, for the piggyback budget. They are estimates, since the host does the encoding.
import type { MemberRecord, Update } from "./types.ts";

/** Type, lengths and numbers of an update. */
export const UPDATE_BYTES = 16;
/** What each string is assumed to take besides its text. */
const NAME_BYTES = 2;

/** The size in UTF-8 bytes. A surrogate pair counts as 6 instead of 4. */
export function textSize(text: string): number {
  let size = text.length;
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code > 0x7ff) size += 2;
    else if (code > 0x7f) size += 1;
  }
  return size;
}

/** The size of all tag names and values. */
export function tagsSize(tags: Readonly<Record<string, string>>): number {
  let size = 0;
  for (const name in tags) size += textSize(name) + textSize(tags[name] as string) + 2 * NAME_BYTES;
  return size;
}

/** Bytes of one member record. */
export function recordSize(record: MemberRecord): number {
  const { name, address, hub, tags } = record;
  return textSize(name) + textSize(address) + textSize(hub ?? "") + tagsSize(tags) + 3 * NAME_BYTES + 6;
}

/** Bytes of one update. */
export function updateSize(update: Update): number {
  switch (update.type) {
    case "alive":
      return UPDATE_BYTES + recordSize(update.member);
    case "suspect":
    case "dead":
      return UPDATE_BYTES + textSize(update.name) + textSize(update.from) + 2 * NAME_BYTES;
    case "join-intent":
    case "leave-intent":
      return UPDATE_BYTES + textSize(update.name) + NAME_BYTES;
    case "user-event":
      return UPDATE_BYTES + textSize(update.name) + update.payload.length + 2 * NAME_BYTES;
  }
}
