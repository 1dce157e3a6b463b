// Reads all blobs of a folder, with one query where the platform can.
import type { Blobs } from "../../platform.ts";

/** Yields the blobs directly in a folder (`checks/`). */
export async function* blobsIn(blobs: Blobs, folder: string): AsyncGenerator<readonly [string, Uint8Array]> {
  if (blobs.readFolder !== undefined) return yield* blobs.readFolder(folder);
  for (const name of await blobs.list(folder)) {
    const bytes = name.includes("/", folder.length) ? null : await blobs.read(name);
    if (bytes !== null) yield [name, bytes];
  }
}
