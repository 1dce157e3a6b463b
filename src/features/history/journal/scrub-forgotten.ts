// Removes forgotten and newly excluded values from the journal's files.
import type { KVEntry } from "../../../types/records.ts";
import { text, utf8 } from "../../../util/bytes.ts";
import { BlockWriter, readEntry, readHeads } from "./block.ts";
import type { JournalFiles } from "./segment-files.ts";
import { type JournalHost, pause } from "./host.ts";
import { isForgotten, withoutValues } from "./kept-records.ts";
import { hiddenRanges } from "./reader.ts";
import { forgetReplaced } from "./replaced-store.ts";
import {
  encodeSegment,
  expand,
  type Forgetting,
  isHidden,
  type Segment,
  SEGMENT_PREFIX,
  type SegmentContent,
} from "./segment.ts";

/** Says what was last removed, so that a restart does not search all files again. */
const DONE = `${SEGMENT_PREFIX}scrubbed`;
const SLICE_ROWS = 1024;
const SLICE_BYTES = 1024 * 1024;

/** Rewrites the files of one journal. */
export class Scrubber {
  readonly #host: JournalHost;
  readonly #files: JournalFiles;
  /** The content of `DONE`, or null until it is read. */
  #done: string | null = null;
  #round = 0;

  constructor(host: JournalHost, files: JournalFiles) {
    this.#host = host;
    this.#files = files;
  }

  /** Makes the next run search all files, because some may hold hidden values again. */
  invalidate(): Promise<void> {
    this.#done = "";
    this.#round++;
    return this.#files.inTurn(() => this.#host.platform.blobs.delete(DONE));
  }

  /** @throws OperationalError if the disk fails. The next run then starts over. */
  async run(chain: readonly Segment[]): Promise<void> {
    const host = this.#host;
    const { blobs, compression } = host.platform;
    const files = this.#files;
    const round = this.#round;
    const hidden = hiddenRanges(host, chain);
    const wanted = hidden.length === 0 ? "" : JSON.stringify(hidden);
    const stored = this.#done ?? text((await blobs.read(DONE)) ?? new Uint8Array(0));
    if ((this.#done ??= stored) === wanted) return;
    let isComplete = true;
    let bytes = 0;
    for (const segment of hidden.length === 0 ? [] : chain) {
      // Reading a file from memory takes no turn, so all would be searched in one.
      if ((bytes += segment.bytes) > SLICE_BYTES) {
        bytes = segment.bytes;
        await pause(host);
      }
      await files.inTurn(async () => {
        if (typeof segment.source !== "string") isComplete = false;
        else if (files.has(segment)) {
          const clean = await scrubbed(host, await files.read(segment), hidden);
          if (clean !== null) await files.write(segment, await encodeSegment(clean, compression));
        }
      });
    }
    await files.inTurn(async () => {
      await forgetReplaced(
        host,
        chain.flatMap(({ forgets }) => forgets),
      );
      if (!isComplete || round !== this.#round) return;
      this.#done = wanted;
      await blobs.write(DONE, utf8(wanted));
    });
  }
}

/** Returns a file's content without the hidden values, or null if it has none. */
async function scrubbed(
  host: JournalHost,
  content: SegmentContent,
  hidden: readonly Forgetting[],
): Promise<SegmentContent | null> {
  const { compression } = host.platform;
  const block = content.blocks[0]!;
  const heads = await readHeads(await expand(content, block[0], compression), () => pause(host));
  if (!heads.some((head) => isHidden(head, hidden))) return null;
  const bodies = await expand(content, block[1], compression);
  const writer = new BlockWriter();
  let isChanged = false;
  for (const [at, head] of heads.entries()) {
    const entry = readEntry(head, bodies);
    const mustGo = isHidden(head, hidden) && !isForgotten((entry.before ?? entry.after) as KVEntry);
    isChanged ||= mustGo;
    writer.add(entry.index, entry.atMs, entry.by, mustGo ? withoutValues(entry) : entry);
    if ((at + 1) % SLICE_ROWS === 0) await pause(host);
  }
  return isChanged ? { ...content, isCompressed: false, blocks: [writer.take()] } : null;
}
