// The public keys of a `jwt` method: given in PEM, fetched as a JWK Set (RFC 7517), or found by OpenID Connect
// Discovery 1.0.
import { createLocalJWKSet, errors, importSPKI, importX509, type JSONWebKeySet } from "jose";
import { refused } from "../../../types/error.ts";
import { isHttpUrl, type RemoteAddress } from "../config-and-algorithms.ts";
import { dropsTls, requestJson, requireCaSupport } from "./remote-json.ts";
import { type LoginHost, valueAt } from "./verifier.ts";

/** After this time keys are fetched again, so that a withdrawn key stops working. */
const FRESH_MS = 10 * 60_000;
/** While the provider is down, its keys are used up to this age. */
const USABLE_MS = 60 * 60_000;
/** The pause between two fetches. Anybody can attempt a login, and must not be able to flood the provider. */
const COOLDOWN_MS = 5000;

/** The parts of a JWT's header that select a key. */
export interface KeyHint {
  readonly alg: string;
  readonly kid?: string;
}

/** A source of keys. Both functions may throw an OperationalError `refused`. */
export interface SigningKeys {
  /** The algorithms in the provider's discovery document. */
  readonly announced?: readonly unknown[];
  check(): Promise<void>;
  /** Yields the keys to try. The caller stops at the first one that fits. */
  candidates(hint: KeyHint): AsyncIterable<CryptoKey>;
}

/** Public keys and certificates from the configuration. */
export class StaticKeys implements SigningKeys {
  readonly #pems: readonly string[];
  readonly #byAlgorithm = new Map<string, (CryptoKey | null)[]>();

  constructor(pems: readonly string[]) {
    this.#pems = pems;
  }

  async check(): Promise<void> {
    const attempts = await Promise.all(["RS256", "ES256", "ES384", "ES512", "EdDSA"].map((alg) => this.#import(alg)));
    for (const index of this.#pems.keys()) {
      const key = attempts.find((keys) => keys[index])?.[index];
      if (key && ((key.algorithm as Partial<RsaKeyAlgorithm>).modulusLength ?? Infinity) >= 2048) continue;
      throw refused(`JWTValidationPubKeys[${index}] must be an ECDSA, Ed25519 or RSA (2048 bits or more) public key`);
    }
  }

  async *candidates({ alg }: KeyHint): AsyncIterable<CryptoKey> {
    yield* (await this.#import(alg)).filter((key) => key !== null);
  }

  /** Web Crypto ties a key to one algorithm. Keys of another type become null. */
  async #import(alg: string): Promise<(CryptoKey | null)[]> {
    const importOne = (pem: string): Promise<CryptoKey | null> =>
      (pem.startsWith("-----BEGIN CERTIFICATE") ? importX509 : importSPKI)(pem, alg).catch(() => null);
    const keys = this.#byAlgorithm.get(alg) ?? (await Promise.all(this.#pems.map(importOne)));
    this.#byAlgorithm.set(alg, keys);
    return keys;
  }
}

/** A provider's keys. They are cached, and fetched again when they are old or when none of them fits. */
export class RemoteKeys implements SigningKeys {
  announced: readonly unknown[] = [];
  readonly #host: LoginHost;
  readonly #remote: RemoteAddress;
  readonly #usesDiscovery: boolean;
  #select: ReturnType<typeof createLocalJWKSet> | null = null;
  #fetchedAt = -Infinity;
  /** The latest fetch. All logins share its outcome until `#nextFetchAt`. */
  #fetching: Promise<void> | null = null;
  #nextFetchAt = -Infinity;

  constructor(host: LoginHost, remote: RemoteAddress, usesDiscovery: boolean) {
    this.#host = host;
    this.#remote = remote;
    this.#usesDiscovery = usesDiscovery;
  }

  /** A JWKS URL is not tried, because a method is often created before its provider runs. */
  async check(): Promise<void> {
    requireCaSupport(this.#host, this.#remote);
    if (this.#usesDiscovery) await this.#discover();
  }

  async *candidates(hint: KeyHint): AsyncIterable<CryptoKey> {
    const now = this.#host.platform.now();
    const ageMs = now - this.#fetchedAt;
    if (ageMs < FRESH_MS) yield* this.#matching(hint);
    if (now >= this.#nextFetchAt) this.#fetching = this.#fetch();
    try {
      await this.#fetching;
    } catch (error) {
      if (ageMs < USABLE_MS) yield* this.#matching(hint);
      throw error;
    }
    yield* this.#matching(hint);
  }

  async *#matching(hint: KeyHint): AsyncIterable<CryptoKey> {
    try {
      if (this.#select !== null) yield await this.#select({ ...hint });
    } catch (error) {
      // Any other error means that the set has no usable key for this JWT.
      if (error instanceof errors.JWKSMultipleMatchingKeys) yield* error;
    }
  }

  async #fetch(): Promise<void> {
    this.#nextFetchAt = Infinity;
    try {
      const url = this.#usesDiscovery ? await this.#discover() : this.#remote.url;
      const keys = await requestJson(this.#host, "fetch the signing keys", { ...this.#remote, url });
      // `jose` takes only keys for "sig". A SPIFFE bundle has its own word for them.
      for (const key of [valueAt(keys, "keys")].flat())
        if (valueAt(key, "use") === "jwt-svid") (key as { use: string }).use = "sig";
      this.#select = createLocalJWKSet(keys as JSONWebKeySet);
      this.#fetchedAt = this.#host.platform.now();
    } catch (error) {
      throw error instanceof errors.JWKSInvalid ? refused("the provider's signing keys are not a JWK Set") : error;
    } finally {
      this.#nextFetchAt = this.#host.platform.now() + COOLDOWN_MS;
    }
  }

  /** Returns the URL of the provider's keys. */
  async #discover(): Promise<string> {
    const issuer = this.#remote.url;
    const url = `${issuer.replace(/\/$/, "")}/.well-known/openid-configuration`;
    const document = await requestJson(this.#host, "fetch the OIDC discovery document", { ...this.#remote, url });
    if (valueAt(document, "issuer") !== issuer) {
      throw refused("OIDCDiscoveryURL must equal the issuer in the discovery document, including any final slash");
    }
    const keysUrl = valueAt(document, "jwks_uri");
    if (typeof keysUrl !== "string" || !isHttpUrl(keysUrl))
      throw refused("the discovery document has no valid jwks_uri");
    if (dropsTls(issuer, keysUrl)) throw refused("the provider's jwks_uri must use https");
    this.announced = [valueAt(document, "id_token_signing_alg_values_supported")].flat();
    return keysUrl;
  }
}
