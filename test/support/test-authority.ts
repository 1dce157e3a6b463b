// A certificate authority for tests. It writes its certificates to files, as the `tls` settings expect.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type LeafOptions, loadPki } from "../../src/features/ca/pki/index.ts";

export const DAY_MS = 86_400_000;

export interface TestCertificate {
  cert: string;
  key: string;
  /** The keys for a `tls` block. */
  files: { ca_file: string; cert_file: string; key_file: string };
}

export interface TestAuthority {
  pem: string;
  file: string;
  /** Issues a certificate for this name and for 127.0.0.1. */
  issue(name: string, options?: Partial<LeafOptions>): Promise<TestCertificate>;
}

let serial = 0n;

/** Creates an authority whose files are in `dir`. */
export async function testAuthority(dir: string): Promise<TestAuthority> {
  const pki = await loadPki();
  const terms = () => ({
    serial: ++serial,
    notBeforeMs: Date.now() - 2 * DAY_MS,
    notAfterMs: Date.now() + 365 * DAY_MS,
  });
  const save = (text: string): string => {
    const path = join(dir, `${++serial}.pem`);
    writeFileSync(path, text);
    return path;
  };
  const rootKey = await pki.generateKey();
  const pem = await pki.createAuthority(rootKey, { ...terms(), commonName: `Test CA ${serial}` });
  const authority = await pki.openAuthority(pem, rootKey);
  const file = save(pem);
  return {
    pem,
    file,
    async issue(name, options = {}) {
      const key = await pki.generateKey();
      const names = { commonName: name, dnsNames: [name], ipAddresses: ["127.0.0.1"] };
      const cert = await authority.issue(await pki.publicKeyOf(key), { ...terms(), ...names, ...options });
      return { cert, key, files: { ca_file: file, cert_file: save(cert), key_file: save(key) } };
    },
  };
}
