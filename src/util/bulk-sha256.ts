// SHA-256 for long inputs, such as snapshots. A runtime's own is many times faster than one in JavaScript. Both give
// the same digests, so the choice holds for the whole process, and pure code may use it.
import { sha256 } from "@noble/hashes/sha2.js";
import { nativeHash, type Sha256 } from "./native-hash.ts";

/** Starts a hash. */
export const bulkSha256 = (): Sha256 => nativeHash.sha256?.() ?? sha256.create();
