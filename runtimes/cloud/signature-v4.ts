// AWS Signature Version 4 in request headers:
// https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html
import { hmac } from "@noble/hashes/hmac.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";

/** The credentials to sign with. */
export interface SigningCredentials {
  accessKeyId: string;
  secretAccessKey: string;
  /** Required for temporary credentials. */
  sessionToken?: string | undefined;
}

/** A request to sign. The URL is sent as is, so its path must already be escaped with `escapePath`. */
export interface UnsignedRequest {
  method: string;
  url: URL;
  /** SHA-256, in hexadecimal. */
  bodyHash: string;
  region: string;
  /** Defaults to "s3". */
  service?: string;
  /** More headers to sign. They are included in the result. */
  headers?: Readonly<Record<string, string>>;
  /** Epoch milliseconds. A signature is valid for about fifteen minutes. */
  atMs: number;
}

const ALGORITHM = "AWS4-HMAC-SHA256";

/** Percent-encodes a key for a URL path. Only letters, digits, `-._~` and slashes are left unescaped. */
export function escapePath(key: string): string {
  const escaped = encodeURIComponent(key).replaceAll("%2F", "/");
  return escaped.replaceAll(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);
}

/** Returns the headers that authenticate a request. */
export function signedHeaders(keys: SigningCredentials, request: UnsignedRequest): Record<string, string> {
  const { method, url, bodyHash, region, atMs, service = "s3", headers = {} } = request;
  const time = new Date(atMs).toISOString().replaceAll(/[-:]|\.\d+/g, "");
  const signed: [string, string][] = [
    ["host", url.host],
    ["x-amz-content-sha256", bodyHash],
    ["x-amz-date", time],
  ];
  if (keys.sessionToken) signed.push(["x-amz-security-token", keys.sessionToken]);
  for (const [name, value] of Object.entries(headers)) signed.push([name.toLowerCase(), value]);
  signed.sort(byNameAndValue);
  const names = signed.map(([name]) => name).join(";");
  const lines = signed.map(([name, value]) => `${name}:${value.trim().replaceAll(/ +/g, " ")}\n`).join("");
  const asked = [method, url.pathname, canonicalQuery(url), lines, names, bodyHash].join("\n");
  const scope = [time.slice(0, 8), region, service, "aws4_request"];
  const toSign = [ALGORITHM, time, scope.join("/"), bytesToHex(sha256(utf8ToBytes(asked)))].join("\n");
  let key = utf8ToBytes(`AWS4${keys.secretAccessKey}`);
  for (const part of [...scope, toSign]) key = hmac(sha256, key, utf8ToBytes(part));
  return {
    ...Object.fromEntries(signed.filter(([name]) => name !== "host")),
    authorization:
      `${ALGORITHM} Credential=${keys.accessKeyId}/${scope.join("/")}, ` +
      `SignedHeaders=${names}, Signature=${bytesToHex(key)}`,
  };
}

function canonicalQuery(url: URL): string {
  const escape = (text: string): string => escapePath(text).replaceAll("/", "%2F");
  return Array.from(url.searchParams, ([name, value]): [string, string] => [escape(name), escape(value)])
    .sort(byNameAndValue)
    .map((pair) => pair.join("="))
    .join("&");
}

function byNameAndValue(a: [string, string], b: [string, string]): number {
  return (a[0] === b[0] ? a[1] < b[1] : a[0] < b[0]) ? -1 : 1;
}
