// How a machine's operator gets its agent's facts when no server can check a token: by showing a digest of a file
// that only they can read. The digest is no token, so it opens no other route.
import { sha256 } from "@noble/hashes/sha2.js";
import { concat, utf8 } from "../../util/bytes.ts";

/** Tells the key from a token. */
export const KEY_PREFIX = "doctor-key-";

/** The key for the bytes of init-settings.json. */
export const operatorKey = (settings: Uint8Array): string =>
  KEY_PREFIX + sha256(concat([utf8(KEY_PREFIX), settings])).toHex();
