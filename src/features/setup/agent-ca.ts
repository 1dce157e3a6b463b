// The agents' authority. Every server holds its key, so it needs no quorum. It is separate from the services' one.
import { sha256 } from "@noble/hashes/sha2.js";
import type { AgentConfig } from "../../config/config-types.ts";
import { serverName } from "../../rpc/tls-policy.ts";
import { decodeBase64 } from "../../util/base64.ts";
import { hex } from "../../util/bytes.ts";
import { type Authority, loadPki, type Terms } from "../ca/pki/index.ts";
import type { HeldCertificate } from "./init-files.ts";

const DAY_MS = 24 * 3_600_000;
const CERTIFICATE_MS = 30 * DAY_MS;
/** Nothing renews the authority, so it must outlast the datacenter. */
const AUTHORITY_MS = 100 * 365 * DAY_MS;
/** A peer whose clock is behind by less than this accepts a new certificate. */
const BACKDATED_MS = 3_600_000;
const LOOPBACK = ["127.0.0.1", "::1"];

/** A clock and a source of random bytes. */
export interface SigningHost {
  wall(): number;
  random(length: number): Uint8Array;
}

/** A signed certificate, for a key that the authority has not seen. */
export type SignedCertificate = Omit<HeldCertificate, "key">;

function termsOf(host: SigningHost, lifeMs: number): Terms {
  const nowMs = host.wall();
  return {
    serial: BigInt(`0x1${hex(host.random(16))}`),
    notBeforeMs: nowMs - BACKDATED_MS,
    notAfterMs: nowMs + lifeMs,
  };
}

/** True if a peer with this clock accepts it. */
export const isValid = ({ notBeforeMs, notAfterMs }: SignedCertificate, nowMs: number): boolean =>
  nowMs >= notBeforeMs && nowMs < notAfterMs;

/** Returns a new authority's certificate and key, in one PEM text. */
export async function newAuthority(host: SigningHost): Promise<string> {
  const pki = await loadPki();
  const key = await pki.generateKey();
  const commonName = `Proconsul Agent CA ${hex(host.random(6))}`;
  return (await pki.createAuthority(key, { ...termsOf(host, AUTHORITY_MS), commonName })) + key;
}

/** An authority that can sign. */
export class AgentAuthority {
  /** The certificate and the key. */
  readonly pem: string;
  readonly #authority: Authority;
  readonly #host: SigningHost;

  private constructor(pem: string, authority: Authority, host: SigningHost) {
    this.pem = pem;
    this.#authority = authority;
    this.#host = host;
  }

  /** @throws OperationalError if the text is not a certificate with its key. */
  static async open(pem: string, host: SigningHost): Promise<AgentAuthority> {
    const [certificate = "", key = ""] = pem.split(/(?=-----BEGIN )/);
    return new AgentAuthority(pem, await (await loadPki()).openAuthority(certificate, key), host);
  }

  /** In PEM. */
  get certificate(): string {
    return this.#authority.certificate.pem;
  }

  /** What an invitation pins. */
  get hash(): Uint8Array {
    return sha256(decodeBase64(this.certificate.replaceAll(/-----.*?-----|\s/g, "")));
  }

  /** A new key and certificate for the server with this configuration. */
  async forServer(config: AgentConfig): Promise<HeldCertificate> {
    const pki = await loadPki();
    const key = await pki.generateKey();
    const name = serverName(config, config.datacenter);
    return { ...(await this.#sign(await pki.publicKeyOf(key), name, [config.advertiseAddress])), key };
  }

  /**
   * The certificate has no name that the client agent chose, because a name such as `server.dc1.consul` gives rights.
   * @param addresses IP addresses that the agent has shown to be its own
   */
  forClient(config: AgentConfig, publicKey: string, addresses: readonly string[]): Promise<SignedCertificate> {
    return this.#sign(publicKey, serverName(config, config.datacenter).replace("server", "client"), addresses);
  }

  async #sign(publicKey: string, name: string, addresses: readonly string[]): Promise<SignedCertificate> {
    const terms = termsOf(this.#host, CERTIFICATE_MS);
    const ipAddresses = [...new Set([...LOOPBACK, ...addresses])];
    const leaf = await this.#authority.issue(publicKey, {
      ...terms,
      commonName: name,
      dnsNames: [name, "localhost"],
      ipAddresses,
    });
    // A new machine reads the authority from the handshake.
    return { chain: leaf + this.certificate, notBeforeMs: terms.notBeforeMs, notAfterMs: terms.notAfterMs };
  }
}
