// The interface to X.509 (RFC 5280). Keys, certificates and signing requests go in and out as PEM text.

/** Every function throws an `invalid-request` OperationalError for input that it cannot use. */
export interface Pki {
  /** Returns an `EC PRIVATE KEY` or `RSA PRIVATE KEY`, as Consul writes them. The default is EC with 256 bits. */
  generateKey(kind?: KeyKind): Promise<string>;
  /** Returns the `PUBLIC KEY` of a private key. All functions accept private keys as SEC 1, PKCS #1 or PKCS #8. */
  publicKeyOf(privateKey: string): Promise<string>;
  /** Returns a self-signed CA certificate. */
  createAuthority(privateKey: string, options: AuthorityOptions): Promise<string>;
  /** Prepares a CA for signing. Refuses a certificate that is not a CA's, and a key that does not belong to it. */
  openAuthority(certificate: string, privateKey: string): Promise<Authority>;
  /** Returns a `CERTIFICATE REQUEST`. */
  createRequest(privateKey: string, names: Partial<CertificateNames>): Promise<string>;
  /** Parses a signing request and verifies its signature. The caller decides whether its names are allowed. */
  readRequest(request: string): Promise<CertificateSubject>;
  /** Parses the first certificate in the text, without verifying it. */
  readCertificate(text: string): CertificateInfo;
  /** Parses all certificates in the text, without verifying them. There must be at least one. */
  readCertificates(text: string): CertificateInfo[];
  /** Encrypts with a random secret of 32 bytes. `unwrap` needs the same secret and context. */
  wrap(secret: Uint8Array, context: string, plain: Uint8Array): Promise<Uint8Array>;
  unwrap(secret: Uint8Array, context: string, wrapped: Uint8Array): Promise<Uint8Array>;
  startExchange(): Promise<KeyExchange>;
}

/** One side of a key agreement. It does not authenticate the other side. */
export interface KeyExchange {
  readonly publicKey: Uint8Array;
  secretWith(publicKey: Uint8Array): Promise<Uint8Array>;
}

/** A CA certificate with its private key. */
export interface Authority {
  readonly certificate: CertificateInfo;
  /** Returns a leaf certificate for a `PUBLIC KEY`. It has only the names in `options`. */
  issue(publicKey: string, options: LeafOptions): Promise<string>;
  /** Signs another CA's certificate, so that those who trust this CA also trust what the other one issues. */
  crossSign(certificate: string, terms: Terms): Promise<string>;
}

/** EC keys have 256, 384 or 521 bits. New RSA keys have 2048, 3072 or 4096. */
export interface KeyKind {
  type: "ec" | "rsa";
  bits: number;
}

/** A subject's common name, which may be empty, and its alternative names. */
export interface CertificateNames {
  commonName: string;
  dnsNames: readonly string[];
  ipAddresses: readonly string[];
  uris: readonly string[];
}

/** A certificate's serial number and validity. Times are since the epoch, and are rounded down to seconds. */
export interface Terms {
  /** Positive and below 2^159. */
  serial: bigint;
  notBeforeMs: number;
  notAfterMs: number;
}

/** The content of a CA certificate. */
export interface AuthorityOptions extends Partial<CertificateNames>, Terms {
  commonName: string;
  /** Limits the CA to these DNS domains and their subdomains. */
  permittedDomains?: readonly string[];
}

/** The content of a leaf certificate. */
export interface LeafOptions extends Partial<CertificateNames>, Terms {
  /** The sides of a TLS connection that may use it. The default is both. An empty list sets no limit. */
  usages?: readonly ("server" | "client")[];
}

/** The key and all the names in a certificate or signing request. */
export interface CertificateSubject extends CertificateNames {
  emails: readonly string[];
  /** The kind of each remaining alternative name, such as "otherName" or "directoryName". */
  otherNames: readonly string[];
  /** Every attribute of the subject's distinguished name, including repeated common names. */
  attributes: readonly (readonly [oid: string, value: string])[];
  /** Whether it is, or asks to be, a CA certificate. */
  isAuthority: boolean;
  /** A `PUBLIC KEY`. */
  publicKey: string;
  /** Null for an unsupported algorithm, such as Ed25519. */
  keyKind: KeyKind | null;
}

/** A parsed certificate. Identifiers are lowercase hex bytes with colons, as in Consul's API, or "" if absent. */
export interface CertificateInfo extends CertificateSubject, Terms {
  /** This certificate alone. */
  pem: string;
  issuerCommonName: string;
  subjectKeyId: string;
  authorityKeyId: string;
  /** The SHA-1 hash of the certificate. */
  fingerprint: string;
  /** The DNS domains that a CA is limited to. Empty if there is no limit. */
  permittedDomains: readonly string[];
  /** False if its key usages forbid signing certificates for TLS. */
  maySign: boolean;
  /** How many CAs may follow below it. Infinity if there is no limit. */
  pathLength: number;
}
