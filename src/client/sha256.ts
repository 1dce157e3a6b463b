// Keeps a secret name out of URLs and logs.

/** Returns the hash in hex. Stored keys depend on it. */
export async function sha256(name: string): Promise<string> {
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(name));
  return new Uint8Array(digest).toHex();
}
