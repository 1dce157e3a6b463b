// The file format of /v1/snapshot and `snapshot save`: a gzipped tar of `meta.json`, `state.bin` and `SHA256SUMS`.
// The last has a "<sha256>  <name>" line for each of the others. This file writes the tar; the transport handles gzip.
// https://developer.hashicorp.com/consul/api-docs/snapshot
import { sha256 } from "@noble/hashes/sha2.js";
import { text, utf8 } from "./bytes.ts";
import { tarEnd, tarHeader, tarPadding } from "./tar.ts";

/** `meta.json`: a Raft snapshot's id and log position. */
export interface SnapshotMeta {
  Version: number;
  ID: string;
  Index: number;
  Term: number;
  /** The size of `state.bin` in bytes. */
  Size: number;
  [field: string]: unknown;
}

/** The file that holds the `SnapshotMeta`. */
export const META = "meta.json";
/** The file that holds the store. */
export const STATE = "state.bin";
/** The file that holds the checksums of the other two. */
export const SUMS = "SHA256SUMS";

/** True if Consul wrote this `state.bin`. Its state starts with a MessagePack map that holds `LastIndex`. */
export function isConsulState(state: Uint8Array): boolean {
  return state[0] === 0x81 && text(state.subarray(2, 11)) === "LastIndex";
}

/**
 * Returns the bytes before and after the content of `state.bin`, so that a large state can be streamed. The state must
 * be `meta.Size` bytes long, with `stateHash` as its SHA-256.
 */
export function snapshotTarEnds(
  meta: SnapshotMeta,
  stateHash: Uint8Array,
  mtime: number,
): { head: Uint8Array[]; tail: Uint8Array[] } {
  const metaBytes = utf8(JSON.stringify(meta));
  const sums = utf8(`${sha256(metaBytes).toHex()}  ${META}\n${stateHash.toHex()}  ${STATE}\n`);
  const file = (name: string, bytes: Uint8Array): Uint8Array[] => [
    tarHeader(name, bytes.length, { mtime }),
    bytes,
    tarPadding(bytes.length),
  ];
  return {
    head: [...file(META, metaBytes), tarHeader(STATE, meta.Size, { mtime })],
    tail: [tarPadding(meta.Size), ...file(SUMS, sums), tarEnd()],
  };
}
