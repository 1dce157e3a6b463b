// The stored record and the API types of the servers' CA.
// https://developer.hashicorp.com/consul/api-docs/connect/ca
import type { Indexed, Uint64, UserMap } from "./records.ts";

/** The stored CA of a datacenter. Times are milliseconds since the epoch. */
export interface CaRecord extends Indexed {
  ClusterID: string;
  /** The provider's configuration, without `PrivateKey`. */
  Config: UserMap<unknown>;
  Active: StoredRoot;
  /** The private key of the active root. The keys of retired roots are dropped. */
  Key: WrappedKey;
  /** The longest lifetime of any leaf that the active root may have signed. */
  LongestLeafMs: number;
  /** Earlier roots that are still trusted, oldest first. */
  Retired: readonly RetiredRoot[];
}

/** A root certificate, with the fields that are read without parsing it. */
export interface StoredRoot {
  ID: string;
  /** An imported root may be followed by its issuers. */
  Cert: string;
  /** In decimal. */
  Serial: string;
  KeyID: string;
  KeyType: string;
  KeyBits: number;
  NotBeforeMs: number;
  NotAfterMs: number;
  /** The same certificate signed by the previous root, or "". */
  CrossSigned: string;
}

/** A root that no longer signs certificates. */
export interface RetiredRoot {
  Root: StoredRoot;
  PruneAtMs: number;
}

/** An encrypted private key. */
export interface WrappedKey {
  /** Identifies the secret that decrypts it. */
  SecretID: string;
  Bytes: Uint8Array;
}

/** The reply of `/v1/connect/ca/roots`. */
export interface CaRoots {
  ActiveRootID: string;
  TrustDomain: string;
  Roots: CaRoot[];
}

/** One trusted root. */
export interface CaRoot extends Indexed {
  ID: string;
  Name: string;
  SerialNumber: Uint64;
  SigningKeyID: string;
  ExternalTrustDomain: string;
  NotBefore: string;
  NotAfter: string;
  RootCert: string;
  IntermediateCerts: string[] | null;
  Active: boolean;
  PrivateKeyType: string;
  PrivateKeyBits: number;
}

/** The reply of `/v1/connect/ca/configuration`. */
export interface CaConfiguration extends Indexed {
  Provider: string;
  Config: UserMap<unknown>;
  State: null;
  ForceWithoutCrossSigning: boolean;
}

/** The reply of `/v1/agent/connect/ca/leaf/:service`. */
export interface LeafCertificate extends Indexed {
  SerialNumber: string;
  CertPEM: string;
  PrivateKeyPEM: string;
  Service: string;
  ServiceURI: string;
  ValidAfter: string;
  ValidBefore: string;
}
