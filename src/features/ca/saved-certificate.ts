// Keeps a client agent's certificate and key in its data directory, so that it can restart while the servers are down.
import * as bytes from "../../util/bytes.ts";
import type { AgentConfig } from "../../config/config-types.ts";
import type { Blobs } from "../../platform.ts";
import { list, number, record, text } from "../../util/shape-check.ts";
import type { Issued } from "./signing-request.ts";

const BLOB = "auto-certificate.json";

/** A certificate with its private key. */
export interface CertificateWithKey extends Issued {
  readonly key: string;
}

const form = record<CertificateWithKey>({
  key: text,
  chain: text,
  uri: text,
  serial: text,
  notBeforeMs: number,
  notAfterMs: number,
  rootId: text,
  roots: list(text),
});

const namesOf = ({ nodeName, datacenter, enrolment }: AgentConfig): string =>
  [nodeName, datacenter, ...enrolment.dnsNames, ...enrolment.ipAddresses].join(" ");

/** Replaces the saved certificate. */
export const saveCertificate = (blobs: Blobs, config: AgentConfig, held: CertificateWithKey): Promise<void> =>
  blobs.write(BLOB, bytes.utf8(JSON.stringify({ held, names: namesOf(config) })));

/** Null if the file is missing or damaged. `isOutdated` means that the configured names have changed since. */
export async function loadCertificate(
  blobs: Blobs,
  config: AgentConfig,
): Promise<{ held: CertificateWithKey; isOutdated: boolean } | null> {
  const file = await blobs.read(BLOB);
  if (file === null) return null;
  try {
    const { held, names } = JSON.parse(bytes.text(file)) as { held: CertificateWithKey; names: unknown };
    return form(held) === null ? { held, isOutdated: names !== namesOf(config) } : null;
  } catch {
    return null;
  }
}
