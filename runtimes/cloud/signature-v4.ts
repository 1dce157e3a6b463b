// AWS Signature Version 4 in request headers:
// https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html
import { AwsV4Signer } from "aws4fetch";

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

/** Percent-encodes a key for a URL path. Only letters, digits, `-._~` and slashes are left unescaped. */
export function escapePath(key: string): string {
  const escaped = encodeURIComponent(key).replaceAll("%2F", "/");
  return escaped.replaceAll(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);
}

/** Returns the headers that authenticate a request. */
export async function signedHeaders(
  keys: SigningCredentials,
  request: UnsignedRequest,
): Promise<Record<string, string>> {
  const { method, url, bodyHash, region, atMs, service = "s3", headers } = request;
  const signer = new AwsV4Signer({
    ...keys,
    method,
    url: url.href,
    headers: { ...headers, "x-amz-content-sha256": bodyHash },
    region,
    service,
    datetime: new Date(atMs).toISOString().replaceAll(/[-:]|\.\d+/g, ""),
    // By default, it would leave `Content-Type` and `Range` unsigned.
    allHeaders: true,
  });
  return Object.fromEntries((await signer.sign()).headers);
}
