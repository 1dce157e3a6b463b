// Builds snapshot files of a given size, without an agent.
import { createCipheriv } from "node:crypto";
import { gzipSync } from "node:zlib";
import { stateToRestore } from "../../src/features/backup/archive/state-for-restore.ts";
import type { StateStore } from "../../src/state/store.ts";
import { concat } from "../../src/util/bytes.ts";
import { Log } from "../state/fixtures.ts";
import { packSnapshotTar } from "./tar.ts";

/** Returns a source of bytes that do not compress, and are the same in every run. */
export function noise(): (length: number) => Uint8Array {
  const cipher = createCipheriv("aes-128-ctr", new Uint8Array(16), new Uint8Array(16));
  return (length) => new Uint8Array(cipher.update(new Uint8Array(length)));
}

/** A store with the keys `key/0` and up. */
export function storeOfKeys(count: number, value: () => Uint8Array): StateStore {
  const log = new Log();
  for (let at = 0; at < count; at++) log.value({ type: "kv.set", key: `key/${at}`, value: value(), flags: 0 });
  return log.store;
}

/** The `state.bin` of a store. */
export const stateOf = (store: StateStore): Uint8Array => stateToRestore(store.snapshot(), store.lastIndex);

/** The file that holds a `state.bin`. */
export const fileOf = (state: Uint8Array): Uint8Array<ArrayBuffer> =>
  new Uint8Array(gzipSync(concat(packSnapshotTar({ Version: 1, ID: "x", Index: 5, Term: 1 }, [state], 0))));
