// The `alerts` block. Not in Consul. URLs and secrets never appear in an error, because errors end up in logs.
import type { AlertFormat, AlertSeverity } from "../types/alerts.ts";
import { OperationalError } from "../types/error.ts";
import { quote } from "../util/quote.ts";
import { withoutOwnSecret } from "../util/shown-path.ts";
import type { RowContext } from "./settings/row.ts";
import type { RawObject } from "./syntax/raw-value.ts";

/** A secret that is given in place, or by the path of a file. Both are "" if it is not set. */
export interface SecretSetting {
  /** The key, for errors. */
  key: string;
  value: string;
  file: string;
}

/** One receiver. `S` is `string` once its files have been read. */
export interface ReceiverConfig<S = string> {
  name: string;
  format: AlertFormat;
  severity: AlertSeverity;
  /** Names of services, in which `*` stands for any text. Empty for everything. */
  services: readonly string[];
  includeOutput: boolean;
  url: S;
  secret: S;
}

/** The settings of alerts. */
export interface AlertsConfig<S = string> {
  receivers: readonly ReceiverConfig<S>[];
  afterMs: number;
  clearAfterMs: number;
  /** Ends in a slash, or is "". */
  pageUrl: string;
  heartbeatUrl: S;
}

const RECEIVERS_MAX = 20;
const URL_FORM = /^https?:\/\/(?:[^\s/?#@]+@)?(?:[\w.-]+|\[[\da-f:.]+\])(?::(\d{1,5}))?(?:[/?#][!-~]*)?$/i;
/** Standard Webhooks asks for at least 24 bytes. */
const SECRET_FORM = /^(?:whsec_)?(?:[a-z\d+/]{4}){8,}(?:[a-z\d+/]{2}==|[a-z\d+/]{3}=)?$/i;
const TEXTS = ["name", "format", "severity", "url", "url_file", "secret", "secret_file"];

/** Reads the block, adding any errors to the reader. Returns null if alerts are off or this is not a server. */
export function alertsOf({ reader }: RowContext): AlertsConfig<SecretSetting> | null {
  const { errors } = reader;
  const receivers = reader.objects("alerts.receivers").map((raw, at) => receiverOf(raw, at, errors));
  if (receivers.length > RECEIVERS_MAX) errors.push(`alerts.receivers may have at most ${RECEIVERS_MAX} entries`);
  for (const [at, { name }] of receivers.entries())
    if (name !== "" && receivers.findIndex((other) => other.name === name) < at)
      errors.push(`alerts.receivers[${at}].name ${quote(name)} is used twice: give each receiver its own name`);
  const [afterMs = 0, clearAfterMs = 0] = ["alerts.after", "alerts.clear_after"].map((path) =>
    reader.atLeast(path, reader.durationMs(path), 0),
  );
  const pageUrl = reader.string("alerts.page_url").replace(/([^/])$/, "$1/");
  if (pageUrl !== "" && (!URL_FORM.test(pageUrl) || /[?#@<>|]/.test(pageUrl)))
    errors.push("alerts.page_url must be the address of the web UI, such as https://consul.example.com/ui/");
  const key = "alerts.heartbeat_url";
  const heartbeatUrl = secretOf(key, reader.string(key), reader.string(`${key}_file`), errors);
  const isOn = reader.bool("server") && (receivers.length > 0 || isSet(heartbeatUrl));
  return isOn ? { receivers, afterMs, clearAfterMs, pageUrl, heartbeatUrl } : null;
}

function receiverOf(raw: RawObject, at: number, errors: string[]): ReceiverConfig<SecretSetting> {
  const where = `alerts.receivers[${at}]`;
  const texts: Record<string, string> = {};
  let services: string[] = [];
  let includeOutput = false;
  for (const [key, value] of Object.entries(raw)) {
    const wrong = (type: string): unknown => errors.push(`${where}.${key} must be ${type}`);
    if (key === "services") {
      if (Array.isArray(value) && value.every((name) => typeof name === "string" && name !== "")) services = value;
      else wrong('a list of names, such as ["shop-*"]');
    } else if (key === "include_output") {
      if (typeof value === "boolean") includeOutput = value;
      else wrong("true or false");
    } else if (!TEXTS.includes(key)) errors.push(`${where} has the unknown key ${quote(key)}`);
    else if (typeof value === "string") texts[key] = value;
    else wrong("a string");
  }
  const oneOf = <T extends string>(key: string, values: readonly T[]): T => {
    const given = (texts[key] ?? values[0]) as T;
    if (!values.includes(given))
      errors.push(`${where}.${key} must be one of ${values.join(", ")}, not ${quote(given)}`);
    return given;
  };
  const { name = "" } = texts;
  if (!/^\w[\w.-]{0,63}$/.test(name)) errors.push(`${where}.name must have 1 to 64 letters, digits, ".", "_" or "-"`);
  const format = oneOf("format", ["webhook", "slack", "alertmanager"]);
  const severity = oneOf("severity", ["critical", "warning", "outage"]);
  const given = (key: string): SecretSetting =>
    secretOf(`${where}.${key}`, texts[key] ?? "", texts[`${key}_file`] ?? "", errors);
  const url = given("url");
  const secret = given("secret");
  if (!isSet(url)) errors.push(`${where} needs url or url_file`);
  if (isSet(secret) && format !== "webhook") errors.push(`${where}.secret works only with the format webhook`);
  return { name, format, severity, services, includeOutput, url, secret };
}

const isSet = ({ value, file }: SecretSetting): boolean => value !== "" || file !== "";

function secretOf(key: string, value: string, file: string, errors: string[]): SecretSetting {
  const flaw = value === "" ? null : flawOf(key, value);
  if (value !== "" && file !== "") errors.push(`${key} and ${key}_file are both set: remove one`);
  else if (flaw !== null) errors.push(`${key} must be ${flaw}`);
  return { key, value, file };
}

/** Says what a URL or a secret should have been, or returns null. */
function flawOf(key: string, value: string): string | null {
  if (key.endsWith("secret"))
    return SECRET_FORM.test(value) ? null : 'at least 24 bytes in base64: make one with "openssl rand -base64 32"';
  const found = URL_FORM.exec(value);
  return found !== null && Number(found[1] ?? 0) <= 65_535 ? null : "a URL that begins with https:// or http://";
}

/**
 * Reads the files of the block.
 * @param read is absent if the platform has no files.
 * @throws OperationalError that names the key.
 */
export function withSecrets(config: AlertsConfig<SecretSetting>, read?: (path: string) => string): AlertsConfig {
  const valueOf = ({ key, value, file }: SecretSetting): string => {
    if (file === "") return value;
    try {
      if (read === undefined) throw new Error(`this platform has no files, so set ${key} instead`);
      const text = readHiding(read, file).trim();
      const flaw = flawOf(key, text);
      if (flaw !== null) throw new Error(`${quote(file)} must contain ${flaw}`);
      return text;
    } catch (error) {
      throw new OperationalError("invalid-request", `${key}_file: ${(error as Error).message}`);
    }
  };
  const receivers = config.receivers.map((each) => ({ ...each, url: valueOf(each.url), secret: valueOf(each.secret) }));
  return { ...config, receivers, heartbeatUrl: valueOf(config.heartbeatUrl) };
}

/** Somebody may have pasted the secret in place of the file's name, so the error hides a path that may be one. */
function readHiding(read: (path: string) => string, file: string): string {
  try {
    return read(file);
  } catch (error) {
    throw new OperationalError("invalid-request", withoutOwnSecret((error as Error).message, file, error));
  }
}
