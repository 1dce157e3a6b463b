// Hashes a name that may be a secret, so that it can be part of a KV key without showing in URLs and logs.

/** Returns the hash in hex. The names of stored keys contain it, so the result must never change. */
export async function sha256(name: string): Promise<string> {
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(name));
  return new Uint8Array(digest).toHex();
}
