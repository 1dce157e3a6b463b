// Replaces tokens in the persisted registrations of an agent that has too many to load them.
import type { Blobs } from "../../platform.ts";
import type { Decoder } from "../../util/decode-json.ts";
import { decodeRecord, persistedCheck, persistedService, seal } from "./persisted-record.ts";
import { blobsIn } from "./read-folder.ts";

const FOLDERS: readonly [string, Decoder<{ Token: string }>][] = [
  ["services/", persistedService],
  ["checks/", persistedCheck],
];

/** Rewrites one blob at a time. Nothing else may write them meanwhile. */
export async function replaceStoredTokens(blobs: Blobs, old: readonly string[], Token: string): Promise<void> {
  for (const [folder, decoder] of FOLDERS)
    for await (const [name, bytes] of blobsIn(blobs, folder)) {
      let record;
      try {
        record = decodeRecord(decoder, bytes);
      } catch {
        // Loading reports a damaged blob.
        continue;
      }
      if (old.includes(record.Token)) await blobs.write(name, seal({ ...record, Token }));
    }
}
