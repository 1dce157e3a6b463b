// Replaces tokens in persisted registrations, without loading them into an agent.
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
  for await (const [name, bytes] of withReplacedTokens(blobs, (token) => old.includes(token), Token))
    await blobs.write(name, bytes);
}

/** Yields the new content of each blob that has an old token. */
export async function* withReplacedTokens(
  blobs: Blobs,
  isOld: (token: string) => boolean,
  Token: string,
): AsyncGenerator<[name: string, bytes: Uint8Array]> {
  for (const [folder, decoder] of FOLDERS)
    for await (const [name, bytes] of blobsIn(blobs, folder)) {
      let record;
      try {
        record = decodeRecord(decoder, bytes);
      } catch {
        // Loading reports a damaged blob.
        continue;
      }
      if (isOld(record.Token)) yield [name, seal({ ...record, Token })];
    }
}
