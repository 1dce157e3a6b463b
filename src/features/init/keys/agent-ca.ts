// The agent CA. Every server holds its key, so it needs no quorum. It is separate from the service CA.
import { sha256 } from "@noble/hashes/sha2.js";
import type { AgentConfig } from "../../../config/config-types.ts";
import { GENERATION_URI, serverName } from "../../../rpc/seal/tls-policy.ts";
import { decodeBase64 } from "../../../util/base64.ts";
import { type Authority, loadPki, type Terms } from "../../ca/pki/index.ts";
import type { HeldCertificate } from "../init-files.ts";

const DAY_MS = 24 * 3_600_000;
const CERTIFICATE_MS = 30 * DAY_MS;
/** Only the operator replaces the CA, so it must outlast the datacenter. */
const AUTHORITY_MS = 100 * 365 * DAY_MS;
/** A peer whose clock is behind by less than this accepts a new certificate. */
const BACKDATED_MS = 3_600_000;
/** Whoever trusts one of this many earlier CAs can still verify an agent. */
const LINKS_MAX = 4;
const KEY_BYTES = 32;
const LOOPBACK = ["127.0.0.1", "::1"];

/** A clock and a source of random bytes. */
export interface SigningHost {
  wall(): number;
  random(length: number): Uint8Array;
}

/** A signed certificate, for a key that the CA has not seen. */
export type SignedCertificate = Omit<HeldCertificate, "key"> & { readonly generation?: number };

function termsOf(host: SigningHost, lifeMs: number): Terms {
  const nowMs = host.wall();
  return {
    serial: BigInt(`0x1${host.random(16).toHex()}`),
    notBeforeMs: nowMs - BACKDATED_MS,
    notAfterMs: nowMs + lifeMs,
  };
}

/** True if a peer with this clock accepts it. */
export const isValid = ({ notBeforeMs, notAfterMs }: SignedCertificate, nowMs: number): boolean =>
  nowMs >= notBeforeMs && nowMs < notAfterMs;

/** Returns a new CA's certificate and key, in one PEM text. */
export async function newAuthority(host: SigningHost): Promise<string> {
  const pki = await loadPki();
  const key = await pki.generateKey();
  const commonName = `Proconsul Agent CA ${host.random(6).toHex()}`;
  return (await pki.createAuthority(key, { ...termsOf(host, AUTHORITY_MS), commonName })) + key;
}

/** The keys of a new datacenter. */
export async function newDatacenterKeys(
  host: SigningHost,
): Promise<{ authority: string; gossipKey: string; caSecrets: string[] }> {
  const newKey = (): string => host.random(KEY_BYTES).toBase64();
  return { authority: await newAuthority(host), gossipKey: newKey(), caSecrets: [newKey()] };
}

const blocksOf = (pem: string): string[] => pem.split(/(?=-----BEGIN )/);

/** The certificate of a CA, without its key and its links. */
export const certificateIn = (pem: string): string => blocksOf(pem)[0] as string;

/** The bytes of one certificate. */
export const derOf = (certificate: string): Uint8Array => decodeBase64(certificate.replaceAll(/-----.*?-----|\s/g, ""));

/** A CA that can sign. */
export class AgentAuthority {
  /** The certificate, the key and the links. */
  readonly pem: string;
  /** This CA as signed by the one that it replaced, and so on. Empty for the first CA. */
  readonly links: readonly string[];
  readonly #authority: Authority;
  readonly #host: SigningHost;

  private constructor(pem: string, authority: Authority, host: SigningHost) {
    this.pem = pem;
    this.links = blocksOf(pem).slice(2);
    this.#authority = authority;
    this.#host = host;
  }

  /** @throws OperationalError if the text is not a certificate with its key. */
  static async open(pem: string, host: SigningHost): Promise<AgentAuthority> {
    const [certificate = "", key = ""] = blocksOf(pem);
    return new AgentAuthority(pem, await (await loadPki()).openAuthority(certificate, key), host);
  }

  /** In PEM. */
  get certificate(): string {
    return this.#authority.certificate.pem;
  }

  /** The certificate's bytes. */
  get der(): Uint8Array {
    return derOf(this.certificate);
  }

  /** What an invitation pins. */
  get hash(): Uint8Array {
    return sha256(this.der);
  }

  /** A new CA that this one vouches for. So programs that know only this one go on working. */
  async successor(): Promise<AgentAuthority> {
    const pem = await newAuthority(this.#host);
    const link = await this.#authority.crossSign(certificateIn(pem), termsOf(this.#host, AUTHORITY_MS));
    return AgentAuthority.open(pem + [link, ...this.links].slice(0, LINKS_MAX).join(""), this.#host);
  }

  /** A new key and certificate for the server with this configuration. */
  async forServer(config: AgentConfig): Promise<HeldCertificate> {
    const pki = await loadPki();
    const key = await pki.generateKey();
    const names = [serverName(config, config.datacenter), ...config.tls.serverDnsNames] as const;
    return { ...(await this.#sign(await pki.publicKeyOf(key), names, [config.advertiseAddress])), key };
  }

  /**
   * The certificate has no name that the client agent chose, because a name such as `server.dc1.consul` gives rights.
   * @param addresses IP addresses that the agent has shown to be its own
   * @param generation how many lock-outs there have been
   */
  async forClient(
    config: AgentConfig,
    publicKey: string,
    addresses: readonly string[],
    generation = 0,
  ): Promise<SignedCertificate> {
    const name = serverName(config, config.datacenter).replace("server", "client");
    if (generation === 0) return this.#sign(publicKey, [name], addresses);
    return { ...(await this.#sign(publicKey, [name], addresses, [GENERATION_URI + generation])), generation };
  }

  async #sign(
    publicKey: string,
    [name, ...moreNames]: readonly [string, ...string[]],
    addresses: readonly string[],
    uris: readonly string[] = [],
  ): Promise<SignedCertificate> {
    const terms = termsOf(this.#host, CERTIFICATE_MS);
    const ipAddresses = [...new Set([...LOOPBACK, ...addresses])];
    const leaf = await this.#authority.issue(publicKey, {
      ...terms,
      commonName: name,
      dnsNames: [...new Set([name, "localhost", ...moreNames])],
      ipAddresses,
      uris,
    });
    // A new machine reads the first CA from the handshake. It would hide a link, which has the same name.
    const chain = leaf + (this.links.join("") || this.certificate);
    return { chain, notBeforeMs: terms.notBeforeMs, notAfterMs: terms.notAfterMs };
  }
}
