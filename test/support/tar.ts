// Packs and unpacks whole tar archives. The product only streams them.
import { sha256 } from "@noble/hashes/sha2.js";
import { type SnapshotMeta, snapshotTarEnds } from "../../src/util/snapshot-tar.ts";
import { type TarEntry, TarReader } from "../../src/util/tar-reader.ts";

/**
 * Returns the uncompressed tar as a list of chunks, without copying `state`. Fills in `Size`.
 * @param mtime the files' modification time, in seconds since the epoch.
 */
export function packSnapshotTar(
  meta: Omit<SnapshotMeta, "Size">,
  state: readonly Uint8Array[],
  mtime: number,
): Uint8Array[] {
  const Size = state.reduce((sum, piece) => sum + piece.length, 0);
  const stateHash = sha256.create();
  for (const piece of state) stateHash.update(piece);
  const { head, tail } = snapshotTarEnds({ ...meta, Size } as SnapshotMeta, stateHash.digest(), mtime);
  return [...head, ...state, ...tail];
}

/**
 * Returns an archive's regular files by name. If a name repeats, the last file wins.
 * @throws OperationalError `invalid-request` if the input is not a tar archive.
 */
export function unpackTar(archive: Uint8Array): Map<string, Uint8Array> {
  const files = new Map<string, Uint8Array>();
  const reader = new TarReader();
  const events = reader.push(archive);
  reader.end();
  let current: TarEntry | null = null;
  for (const event of events) {
    if (event.type === "entry") {
      current = event.entry;
      if (current.kind === "file") files.set(current.name, new Uint8Array(0));
      // The input is a single chunk, so each entry's bytes arrive as one view.
    } else if (event.type === "data" && current?.kind === "file") files.set(current.name, event.bytes);
  }
  return files;
}
