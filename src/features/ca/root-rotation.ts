// Makes root certificates, and decides when they are renewed and pruned.
import type { CaSettings } from "../../config/ca-settings.ts";
import type { Platform } from "../../platform.ts";
import type { CaRecord, StoredRoot } from "../../types/ca.ts";
import { refused } from "../../types/error.ts";
import { trustDomain } from "./endpoints.ts";
import { type Authority, loadPki, type Terms } from "./pki/index.ts";

/** Certificates are backdated by this much, because clocks differ. */
const CLOCK_SKEW_MS = 60_000;
const RENEW_AFTER_FRACTION = 0.8;

type Source = Pick<Platform, "wall" | "random">;

/** The terms of a certificate that starts now. Serial numbers are random, so signing needs no log entry. */
export function termsUntil(source: Source, notAfterMs: number): Terms {
  return { serial: BigInt(`0x01${source.random(15).toHex()}`), notBeforeMs: source.wall() - CLOCK_SKEW_MS, notAfterMs };
}

/** When the leader replaces a root. */
export const renewalTime = ({ NotBeforeMs, NotAfterMs }: StoredRoot): number =>
  NotBeforeMs + (NotAfterMs - NotBeforeMs) * RENEW_AFTER_FRACTION;

/**
 * The first certificate of a chain. A configured root may be followed by its issuers, such as a company's CA. Agents
 * must not trust those, or they would accept whatever else the company has signed.
 */
export const withoutIssuers = (pem: string): string => pem.split(/(?=-----BEGIN)/)[0] as string;

/** Generates a root, or checks the one in the settings. @throws OperationalError if that one is unusable. */
export async function newRoot(
  source: Source,
  clusterId: string,
  settings: CaSettings,
): Promise<{ root: StoredRoot; key: string }> {
  const pki = await loadPki();
  if (settings.rootCert !== "" && settings.privateKey === "") throw refused("RootCert needs its PrivateKey");
  const key = settings.privateKey || (await pki.generateKey(settings.keyKind));
  const tag = source.random(5).toHex();
  const pem =
    settings.rootCert ||
    (await pki.createAuthority(key, {
      ...termsUntil(source, source.wall() + settings.rootTtlMs),
      // The serial must be small, because the API shows it as a JSON number.
      serial: BigInt(`0x01${tag}`),
      // TLS libraries look issuers up by name, so each root has a unique name.
      commonName: `pri-${tag}.consul.ca.${clusterId.slice(0, 8)}.consul`,
      uris: [`spiffe://${trustDomain(clusterId)}`],
    }));
  const { certificate } = await pki.openAuthority(pem, key);
  const root: StoredRoot = {
    ID: certificate.fingerprint,
    // As in Consul, the issuers that follow it are kept, for verifiers that need a chain up to a self-signed root.
    Cert: pki
      .readCertificates(pem)
      .map((each) => each.pem)
      .join(""),
    Serial: String(certificate.serial),
    KeyID: certificate.subjectKeyId,
    KeyType: certificate.keyKind?.type ?? "",
    KeyBits: certificate.keyKind?.bits ?? 0,
    NotBeforeMs: certificate.notBeforeMs,
    NotAfterMs: certificate.notAfterMs,
    CrossSigned: "",
  };
  if (root.KeyType === "rsa" && root.KeyBits < 2048) throw refused("an RSA PrivateKey needs at least 2048 bits");
  if (!certificate.maySign)
    throw refused("RootCert may not sign certificates for TLS: it needs the usages keyCertSign and serverAuth");
  if (root.NotBeforeMs > source.wall()) throw refused("RootCert is not valid yet");
  if (renewalTime(root) <= source.wall()) throw refused("RootCert has expired or is in the last fifth of its lifetime");
  return { root, key };
}

/** Makes `root` the active one. @param signer the outgoing root, or null to skip cross-signing */
export async function rotated(
  source: Source,
  ca: CaRecord,
  root: StoredRoot,
  signer: Authority | null,
): Promise<Pick<CaRecord, "Active" | "Retired">> {
  const { Active, Retired, LongestLeafMs } = ca;
  // A path length of 0 forbids a CA below this one.
  const canSign = signer !== null && signer.certificate.pathLength !== 0 && Active.NotAfterMs > source.wall();
  const CrossSigned = canSign ? await signer.crossSign(root.Cert, termsUntil(source, Active.NotAfterMs)) : "";
  const PruneAtMs = Math.min(Active.NotAfterMs, source.wall() + 2 * LongestLeafMs);
  return {
    Active: { ...root, CrossSigned },
    Retired: [...Retired, { Root: { ...Active, CrossSigned: "" }, PruneAtMs }].filter(
      ({ Root }) => Root.ID !== root.ID,
    ),
  };
}

/** Drops the roots whose overlap has ended. The cross-signature is dropped together with the previous root. */
export function pruned(ca: CaRecord, wallMs: number): CaRecord {
  const Retired = ca.Retired.filter(({ PruneAtMs }) => PruneAtMs > wallMs);
  if (Retired.length === ca.Retired.length) return ca;
  return {
    ...ca,
    Retired,
    Active: Retired.at(-1) === ca.Retired.at(-1) ? ca.Active : { ...ca.Active, CrossSigned: "" },
  };
}
