// Validates the configuration of the CA, from `connect.ca_config` or from the API.
// https://developer.hashicorp.com/consul/docs/secure-mesh/certificate/built-in
import { refused } from "../types/error.ts";
import type { UserMap } from "../types/records.ts";
import { isUuid } from "../util/bytes.ts";
import { DecodeError, type Decoder, duration, float, foldSnake, int, string } from "../util/decode-json.ts";
import { nsPerMs } from "../util/duration.ts";
import { stringifyJson } from "../util/json.ts";
import { quote } from "../util/quote.ts";
import { anyMap } from "../util/shape-check.ts";
import { toUserMap, userMap } from "../util/user-map.ts";
import type { AgentConfig } from "./config-types.ts";

/** The settings of the built-in provider, with defaults applied. */
export interface CaSettings {
  /** What is stored and shown: the keys as they were written, without the private key. */
  readonly shown: UserMap<unknown>;
  /** The keys in the API's spelling, on top of the default lifetimes. Consul shows a file's settings like this. */
  readonly filled: UserMap<unknown>;
  readonly leafTtlMs: number;
  readonly rootTtlMs: number;
  readonly keyKind: { readonly type: "ec" | "rsa"; readonly bits: number };
  /** These three are "" if the servers should generate them. */
  readonly clusterId: string;
  readonly privateKey: string;
  readonly rootCert: string;
  /** Both limits are 0 for no limit. */
  readonly signingsPerSecond: number;
  readonly signingsAtOnce: number;
}

const HOUR_MS = 3_600_000;
const LEAF_HOURS_MAX = 8760;
const DEFAULTS = { IntermediateCertTTL: "8760h", LeafCertTTL: "72h", RootCertTTL: "87600h" };
const KEY_BITS = { ec: [256, 384, 521], rsa: [2048, 3072, 4096] };
const NAMES = [
  ...Object.keys(DEFAULTS),
  "CSRMaxConcurrent",
  "CSRMaxPerSecond",
  "PrivateKey",
  "PrivateKeyBits",
  "PrivateKeyType",
  "RootCert",
  "cluster_id",
];

/** @throws OperationalError `refused`, which never quotes a private key. */
export function caSettings(provider: string, config: Readonly<UserMap<unknown>>): CaSettings {
  if (provider !== "consul")
    throw refused(
      `the CA provider ${quote(provider)} is not supported: Proconsul does not call external CAs. ` +
        'Use "consul", with PrivateKey and RootCert if you have your own root',
    );
  if (anyMap(config) !== null) throw refused("Config must be an object");
  const shown = userMap<unknown>();
  const filled = toUserMap<unknown>(Object.entries(DEFAULTS));
  let privateKey: unknown = "";
  for (const [key, value] of Object.entries(config)) {
    const name = NAMES.find((each) => foldSnake(each) === foldSnake(key)) ?? key;
    if (value === null || value === "") shown[key] = value;
    else if (name === "PrivateKey") privateKey = value;
    else shown[key] = filled[name] = value;
  }
  // Everything else is stored in the clear.
  if (typeof privateKey !== "string" || stringifyJson(shown).includes("PRIVATE KEY"))
    throw refused("a private key can only be given as the text of PrivateKey");
  const read = <T>(name: string, decoder: Decoder<T>): T => field(name, filled[name], decoder);
  read("IntermediateCertTTL", duration);
  return checked({
    shown,
    filled,
    leafTtlMs: read("LeafCertTTL", duration) / nsPerMs,
    rootTtlMs: read("RootCertTTL", duration) / nsPerMs,
    keyKind: keyKindOf(read("PrivateKeyType", string) || "ec", read("PrivateKeyBits", weak(int))),
    clusterId: read("cluster_id", string).toLowerCase(),
    privateKey,
    rootCert: read("RootCert", string),
    signingsPerSecond: "CSRMaxPerSecond" in filled ? read("CSRMaxPerSecond", weak(float)) : 50,
    signingsAtOnce: read("CSRMaxConcurrent", weak(int)),
  });
}

/** The same settings without `RootCert`, so that the servers generate a root. */
export const withGeneratedRoot = ({ shown }: CaSettings): CaSettings =>
  caSettings("consul", toUserMap(Object.entries(shown).filter(([key, set]) => foldSnake(key) !== "rootcert" || !set)));

/** Consul also accepts numbers in quotes. */
const weak =
  (decoder: Decoder<number>): Decoder<number> =>
  (value, path) =>
    decoder(typeof value === "string" && /^\d+$/.test(value) ? Number(value) : value, path);

function field<T>(name: string, value: unknown, decoder: Decoder<T>): T {
  try {
    return decoder(value, name);
  } catch (error) {
    throw error instanceof DecodeError ? refused(`invalid ${name}: ${error.message}`) : error;
  }
}

function keyKindOf(type: string, given: number): CaSettings["keyKind"] {
  if (type !== "ec" && type !== "rsa") throw refused("private key type must be either 'ec' or 'rsa'");
  const bits = given || (KEY_BITS[type][0] as number);
  if (!KEY_BITS[type].includes(bits))
    throw refused(`${type} key length must be one of ${KEY_BITS[type].join(", ")} bits`);
  return { type, bits };
}

function checked(settings: CaSettings): CaSettings {
  const { leafTtlMs, rootTtlMs, clusterId, signingsPerSecond, signingsAtOnce } = settings;
  if (leafTtlMs < HOUR_MS || leafTtlMs > LEAF_HOURS_MAX * HOUR_MS)
    throw refused(`LeafCertTTL must be between 1h and ${LEAF_HOURS_MAX}h`);
  if (rootTtlMs < 3 * leafTtlMs) throw refused("RootCertTTL must be at least three times LeafCertTTL");
  if (clusterId !== "" && !isUuid(clusterId)) throw refused("cluster_id must be a UUID");
  if (signingsPerSecond < 0 || signingsAtOnce < 0)
    throw refused("CSRMaxPerSecond and CSRMaxConcurrent cannot be negative");
  return settings;
}

/** Validates the CA's settings. */
export function connectRules(
  { enabled, caProvider, caConfig, caSecrets }: AgentConfig["connect"],
  errors: string[],
  warnings: string[],
): void {
  if (!caSecrets.every((secret) => /^[A-Za-z\d+/]{43}=$/.test(secret)))
    errors.push("connect.ca_secrets: each secret must be 32 bytes in base64 (proconsul keygen prints one)");
  try {
    if (enabled) caSettings(caProvider, caConfig);
  } catch (error) {
    // The agent still starts. Only requests that need the CA are refused.
    warnings.push(`connect: no service CA can be created: ${(error as Error).message}`);
  }
}
