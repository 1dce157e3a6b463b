// Writes a small archive of random commands: a snapshot, a change of leader, a second snapshot, and their proofs.
import { decode, encode } from "../../../src/codec/value.ts";
import type { Archive } from "../../../src/features/backup/archive/archive-and-encryption.ts";
import { proveNew } from "../../../src/features/backup/archive/proof.ts";
import { RunWriter } from "../../../src/features/backup/archive/run-writer.ts";
import { survey } from "../../../src/features/backup/archive/list-contents.ts";
import type { Command } from "../../../src/state/command.ts";
import { StateStore } from "../../../src/state/store.ts";
import { Random } from "../../../src/util/random.ts";
import { FORMAT_VERSIONS } from "../../../src/version.ts";
import { Generator } from "../../state/generator.ts";

/** A recorded archive, with its objects in base64. */
export interface Recorded {
  index: number;
  hash: string;
  objects: Record<string, string>;
}

export const RECORDED: URL = new URL("recorded/", import.meta.url);

/** Returns the store at the end. @param first commands that come before the random ones */
export async function writeSample(
  archive: Archive,
  entriesPerPiece: number,
  first: Command[] = [],
): Promise<StateStore> {
  const store = new StateStore();
  const random = new Random(1);
  const generator = new Generator((n) => random.below(n), store);
  store.apply(2, { type: "level.set", level: FORMAT_VERSIONS.max });
  const atMs = () => Date.UTC(2026, 11, 24) + store.lastIndex * 1000;
  const now = () => ({ logIndex: store.lastIndex, term: 1, index: store.lastIndex, hash: store.hash(), atMs: atMs() });
  const entry = () => {
    const data = encode({ ...(first.shift() ?? generator.command()), atMs: atMs() });
    store.apply(store.lastIndex + 1, decode(data) as Command);
    return data;
  };
  let writer: RunWriter | undefined;
  for (const hasSnapshot of [true, false, true]) {
    const parent = writer?.cursor.end.link ?? null;
    writer = await RunWriter.begin(
      archive,
      { timeline: "sample", origin: "", term: 1, start: now(), parent },
      async () => {},
    );
    const records = store.snapshot().records();
    if (hasSnapshot) while (!(await writer.appendPart(records)));
    for (let piece = 0; piece < 3; piece++) await writer.append(Array.from({ length: entriesPerPiece }, entry), now());
  }
  await proveNew(archive, (await survey(archive)).runs, atMs());
  return store;
}
