// The keys of an archive. A key file has one key on each line: the first encrypts, and all of them decrypt.
import { hmac } from "@noble/hashes/hmac.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { OperationalError } from "../../../types/error.ts";
import type { Aead, ArchiveKey } from "../../../types/object-storage.ts";
import { decodeBase64 } from "../../../util/base64.ts";
import { utf8 } from "../../../util/bytes.ts";

/** Parses a key file. @param source names it in errors. @throws OperationalError, which never quotes a key. */
export function parseKeys(text: string, source: string, cipher: { key(bytes: Uint8Array): Aead }): ArchiveKey[] {
  const invalid = (flaw: string): OperationalError =>
    new OperationalError("invalid-request", `${source}: ${flaw}; create a key with "proconsul keygen"`);
  const keys: ArchiveKey[] = [];
  for (const [at, written] of text.split("\n").entries()) {
    const line = written.trim();
    if (line === "" || line.startsWith("#")) continue;
    if (!/^[A-Za-z\d+/]{43}=$/.test(line)) throw invalid(`line ${at + 1} is not 32 bytes in base64`);
    // A derived key is safe even if the same secret also encrypts gossip.
    const derive = (purpose: string): Uint8Array =>
      hmac(sha256, decodeBase64(line), utf8(`proconsul archive ${purpose}`));
    keys.push({ id: derive("id").subarray(0, 6).toHex(), aead: cipher.key(derive("key")), line });
  }
  if (keys.length === 0) throw invalid("there is no key in it");
  return keys;
}
