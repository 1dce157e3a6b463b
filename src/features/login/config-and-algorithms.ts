// Reads and validates the `Config` of auth methods, without network or cryptography. The verifiers do the rest.
// https://developer.hashicorp.com/consul/docs/secure/acl/auth-method
import type { StoredAuthMethod } from "../../types/acl.ts";
import { OperationalError } from "../../types/error.ts";
import type { UserMap } from "../../types/records.ts";
import { decode, DecodeError, type Decoder, duration, list, map, object, string } from "../../util/decode-json.ts";
import { nsPerMs } from "../../util/duration.ts";
import { quote } from "../../util/quote.ts";

/** The fields of an auth method that determine how it verifies a login. */
export type MethodDefinition = Pick<StoredAuthMethod, "Type" | "Config">;

/** An address to send requests to. */
export interface RemoteAddress {
  readonly url: string;
  /** The CA certificates to trust, in PEM. "" means the system's. */
  readonly caCert: string;
}

/** The settings of a `jwt` method, with defaults applied. */
export interface JwtConfig {
  readonly type: "jwt";
  readonly keys:
    | { readonly from: "static"; readonly pems: readonly string[] }
    | ({ readonly from: "jwks" | "discovery" } & RemoteAddress);
  readonly algorithms: readonly string[];
  /** Of `algorithms`, only RS256 and those in the provider's discovery document count. */
  readonly onlyAnnounced: boolean;
  readonly issuer: string;
  readonly audiences: readonly string[];
  /** The lifetime of a JWT without `exp`. */
  readonly expirationLeewayMs: number;
  /** How long before `exp` a JWT without `nbf` and `iat` becomes valid. */
  readonly notBeforeLeewayMs: number;
  readonly clockSkewLeewayMs: number;
  /** Maps a claim's name or JSON Pointer to the name that binding rules use for it. */
  readonly claimMappings: UserMap;
  readonly listClaimMappings: UserMap;
}

/** The settings of a `kubernetes` method. */
export interface KubernetesConfig extends RemoteAddress {
  readonly type: "kubernetes";
  readonly serviceAccountJwt: string;
}

/** The settings of any supported method. */
export type MethodConfig = JwtConfig | KubernetesConfig;

/** Only asymmetric algorithms: with a symmetric one, anybody who knows the public key could sign. */
const JWT_ALGORITHMS: readonly string[] = [
  "RS256",
  "RS384",
  "RS512",
  "ES256",
  "ES384",
  "ES512",
  "PS256",
  "PS384",
  "PS512",
  "EdDSA",
];

const UNSUPPORTED = new Map([
  ["aws-iam", "Proconsul does not verify AWS IAM identities"],
  ["oidc", 'login through a browser is a Consul Enterprise feature, but "jwt" with OIDCDiscoveryURL accepts ID tokens'],
]);

/** Consul accepts a single string in place of a list. */
const strings: Decoder<string[]> = (value, path) => list(string)(typeof value === "string" ? [value] : value, path);

const jwtFields = object(
  {
    JWTValidationPubKeys: strings,
    JWKSURL: string,
    JWKSCACert: string,
    OIDCDiscoveryURL: string,
    OIDCDiscoveryCACert: string,
    JWTSupportedAlgs: strings,
    BoundIssuer: string,
    BoundAudiences: strings,
    ExpirationLeeway: duration,
    NotBeforeLeeway: duration,
    ClockSkewLeeway: duration,
    ClaimMappings: map(string),
    ListClaimMappings: map(string),
  },
  { strict: true },
);
const kubernetesFields = object({ Host: string, CACert: string, ServiceAccountJWT: string }, { strict: true });

/** The decoder of `Config` for each type of method. */
export const CONFIG_DECODERS: ReadonlyMap<unknown, Decoder<unknown>> = new Map<unknown, Decoder<unknown>>([
  ["jwt", jwtFields],
  ["kubernetes", kubernetesFields],
]);

/** Validates a method's type and configuration. @throws OperationalError `refused` */
export function parseMethodConfig({ Type, Config }: MethodDefinition): MethodConfig {
  try {
    if (Type === "jwt") return jwtConfig(Config);
    if (Type === "kubernetes") return kubernetesConfig(Config);
  } catch (error) {
    throw error instanceof DecodeError ? invalidMethod(`error decoding config: ${error.message}`) : error;
  }
  const reason = UNSUPPORTED.get(Type) ?? "there is no such type";
  throw invalidMethod(`Type should be one of: [jwt kubernetes]. ${quote(Type)} is not supported: ${reason}`);
}

/** The error for an auth method that cannot work. */
export function invalidMethod(reason: string): OperationalError {
  return new OperationalError("refused", `Invalid Auth Method: ${reason}`);
}

/** True for three parts in URL-safe base64, which is the form of a signed JWT. */
export const hasJwtForm = (text: string): boolean => /^[\w-]+\.[\w-]+\.[\w-]+$/.test(text);

/** True for an HTTP or HTTPS URL without credentials. */
export const isHttpUrl = (text: string): boolean => /^https?:\/\/[^\s/?#@]+(?:[/?]\S*)?$/i.test(text);

function jwtConfig(config: unknown): JwtConfig {
  const given = decode(jwtFields, config);
  const sources: JwtConfig["keys"][] = [];
  if (given.JWTValidationPubKeys.length > 0)
    sources.push({ from: "static", pems: given.JWTValidationPubKeys.map(publicKeyPem) });
  for (const [from, url, caCert] of [
    ["jwks", "JWKSURL", "JWKSCACert"],
    ["discovery", "OIDCDiscoveryURL", "OIDCDiscoveryCACert"],
  ] as const) {
    if (given[url] !== "")
      sources.push({ from, url: httpUrl(url, given[url]), caCert: certificates(caCert, given[caCert]) });
    else if (given[caCert] !== "") throw invalidMethod(`${caCert} can only be set together with ${url}`);
  }
  const [keys, second] = sources;
  if (keys === undefined || second !== undefined) {
    throw invalidMethod("set exactly one of JWTValidationPubKeys, JWKSURL and OIDCDiscoveryURL");
  }
  const unknown = given.JWTSupportedAlgs.find((each) => !JWT_ALGORITHMS.includes(each));
  if (unknown !== undefined)
    throw invalidMethod(`JWTSupportedAlgs has ${quote(unknown)}: choose from ${JWT_ALGORITHMS.join(", ")}`);
  const hasAlgorithms = given.JWTSupportedAlgs.length > 0;
  return {
    type: "jwt",
    keys,
    algorithms: hasAlgorithms ? given.JWTSupportedAlgs : JWT_ALGORITHMS,
    onlyAnnounced: keys.from === "discovery" && !hasAlgorithms,
    issuer: given.BoundIssuer,
    audiences: given.BoundAudiences,
    expirationLeewayMs: leewayMs(given.ExpirationLeeway, 150_000),
    notBeforeLeewayMs: leewayMs(given.NotBeforeLeeway, 150_000),
    clockSkewLeewayMs: leewayMs(given.ClockSkewLeeway, 60_000),
    claimMappings: mappings("ClaimMappings", given.ClaimMappings),
    listClaimMappings: mappings("ListClaimMappings", given.ListClaimMappings),
  };
}

function kubernetesConfig(config: unknown): KubernetesConfig {
  const given = decode(kubernetesFields, config);
  for (const [field, value] of Object.entries(given)) {
    if (value === "") throw invalidMethod(`Config.${field} is required`);
  }
  const serviceAccountJwt = given.ServiceAccountJWT.trim();
  if (!hasJwtForm(serviceAccountJwt)) throw invalidMethod("Config.ServiceAccountJWT is not a valid JWT");
  const url = httpUrl("Host", given.Host.includes("://") ? given.Host : `https://${given.Host}`).replace(/\/$/, "");
  return { type: "kubernetes", url, caCert: certificates("CACert", given.CACert), serviceAccountJwt };
}

/** Zero selects the default, and a negative value turns the leeway off. */
const leewayMs = (ns: number, defaultMs: number): number => (ns === 0 ? defaultMs : Math.max(0, ns / nsPerMs));

function mappings(field: string, given: UserMap): UserMap {
  const seen = new Set<string>();
  for (const name of Object.values(given)) {
    if (seen.has(name)) throw invalidMethod(`${field} maps more than one claim to ${quote(name)}`);
    seen.add(name);
  }
  return given;
}

function httpUrl(field: string, url: string): string {
  if (!isHttpUrl(url)) throw invalidMethod(`${field} must be an http or https URL without a user name or password`);
  return url;
}

const PEM_BLOCK = /-----BEGIN (PUBLIC KEY|CERTIFICATE)-----[A-Za-z\d+/=\s]+-----END \1-----/;

function publicKeyPem(text: string, index: number): string {
  const block = PEM_BLOCK.exec(text);
  if (block === null)
    throw invalidMethod(`JWTValidationPubKeys[${index}] must be a PUBLIC KEY or a CERTIFICATE in PEM`);
  return block[0];
}

function certificates(field: string, text: string): string {
  if (text !== "" && PEM_BLOCK.exec(text)?.[1] !== "CERTIFICATE")
    throw invalidMethod(`${field} must hold certificates in PEM`);
  return text;
}
