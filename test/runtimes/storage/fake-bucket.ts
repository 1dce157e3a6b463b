// An object store on loopback. It requires S3's Signature Version 4, in headers or in the URL, and returns S3's errors.
// It checks the raw requests and shares no code with the signer.
import { createHash, createHmac } from "node:crypto";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";

const REGION = "eu-test-1";
const SERVICE = `${REGION}/s3/aws4_request`;
/** R2 has one region. */
const AUTO = "auto/s3/aws4_request";
const sha256 = (data: string | Buffer): string => createHash("sha256").update(data).digest("hex");

/** Encodes byte by byte, as Amazon's documentation specifies. */
const uriEncoded = (text: string, slashes: boolean): string =>
  Array.from(Buffer.from(text), (byte) => {
    const character = String.fromCharCode(byte);
    const stays = /[\w.~-]/.test(character) || (slashes && character === "/");
    return stays ? character : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }).join("");

/** The accepted credentials. */
export const KEYS = { id: "AKIDEXAMPLE", secret: "a/secret+key", token: "temporary/token==" };

/** One bucket, `b`. */
export class FakeBucket {
  /** Objects by full key. */
  readonly objects: Map<string, Buffer> = new Map();
  /** Returns 403 for missing objects, as S3 does for callers that may not list the bucket. */
  hidesWhatIsMissing = false;
  readonly #server = createServer((request, response) => void this.#answer(request, response));

  async start(): Promise<this> {
    await new Promise<void>((resolve) => this.#server.listen(0, "127.0.0.1", resolve));
    return this;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** The environment variables for a process that uses the bucket. */
  get environment(): Record<string, string> {
    return {
      AWS_ACCESS_KEY_ID: KEYS.id,
      AWS_SECRET_ACCESS_KEY: KEYS.secret,
      AWS_SESSION_TOKEN: KEYS.token,
      AWS_REGION: REGION,
      AWS_ENDPOINT_URL: this.endpoint,
    };
  }

  stop(): void {
    this.#server.closeAllConnections();
    this.#server.close();
  }

  /** Returns a presigned URL for one method and key. */
  presigned(method: string, key: string): string {
    const time = new Date().toISOString().replaceAll(/[-:]|\.\d+/g, "");
    const query = new Map([
      ["X-Amz-Algorithm", "AWS4-HMAC-SHA256"],
      ["X-Amz-Credential", `${KEYS.id}/${time.slice(0, 8)}/${SERVICE}`],
      ["X-Amz-Date", time],
      ["X-Amz-Expires", "600"],
      ["X-Amz-Security-Token", KEYS.token],
      ["X-Amz-SignedHeaders", "host"],
    ]);
    const path = uriEncoded(`/b/${key}`, true);
    const host = new URL(this.endpoint).host;
    const asked = [method, path, canonicalQuery(query), `host:${host}\n`, "host", "UNSIGNED-PAYLOAD"].join("\n");
    query.set("X-Amz-Signature", signature(time, asked));
    return `${this.endpoint}${path}?${canonicalQuery(query)}`;
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    const body = Buffer.concat(chunks);
    const { method = "", url = "" } = request;
    const refuse = (status: number, code: string): void =>
      void response
        .writeHead(status)
        .end(`<?xml version="1.0"?><Error><Code>${code}</Code><Message>no</Message></Error>`);
    const why = refusal(request, body);
    if (why !== null) return refuse(403, why);
    const [, bucket, key = ""] = /^\/([^/]*)\/(.*)$/s.exec(decodeURIComponent(url.replace(/\?.*/, ""))) ?? [];
    if (bucket !== "b") return refuse(404, "NoSuchBucket");
    if (method === "PUT") this.objects.set(key, body);
    const found = this.objects.get(key);
    if (found !== undefined) return void response.end(method === "PUT" ? "" : found);
    return this.hidesWhatIsMissing ? refuse(403, "AccessDenied") : refuse(404, "NoSuchKey");
  }
}

const canonicalQuery = (query: ReadonlyMap<string, string>): string =>
  [...query]
    .map(([name, value]) => `${uriEncoded(name, false)}=${uriEncoded(value, false)}`)
    .toSorted()
    .join("&");

function signature(time: string, asked: string, service = SERVICE): string {
  const day = time.slice(0, 8);
  const toSign = ["AWS4-HMAC-SHA256", time, `${day}/${service}`, sha256(asked)].join("\n");
  let key: Buffer | string = `AWS4${KEYS.secret}`;
  for (const part of [day, ...service.split("/"), toSign]) key = createHmac("sha256", key).update(part).digest();
  return (key as Buffer).toString("hex");
}

/** Returns the reason to refuse a request, or null if it is valid. */
function refusal({ method = "", url = "", headers }: IncomingMessage, body: Buffer): string | null {
  const [path = "", search = ""] = url.split("?");
  const canonicalPath = uriEncoded(decodeURIComponent(path), true);
  const query = new Map(new URLSearchParams(search));
  const given = query.get("X-Amz-Signature");
  if (given !== undefined) {
    query.delete("X-Amz-Signature");
    if (query.get("X-Amz-Security-Token") !== KEYS.token) return "InvalidToken";
    const lines = `host:${headers.host ?? ""}\n`;
    const asked = [method, canonicalPath, canonicalQuery(query), lines, "host", "UNSIGNED-PAYLOAD"].join("\n");
    return given === signature(query.get("X-Amz-Date") ?? "", asked) ? null : "SignatureDoesNotMatch";
  }
  const written = /^AWS4-HMAC-SHA256 Credential=(\S+), ?SignedHeaders=(\S+), ?Signature=(\w+)$/;
  const [, credential = "", names = "", signed = ""] = written.exec(headers.authorization ?? "") ?? [];
  const time = String(headers["x-amz-date"]);
  const service = credential.endsWith(AUTO) ? AUTO : SERVICE;
  if (credential !== `${KEYS.id}/${time.slice(0, 8)}/${service}`) return "InvalidAccessKeyId";
  if (headers["x-amz-security-token"] !== KEYS.token) return "InvalidToken";
  const mustBe = Object.keys(headers).filter((name) => name === "host" || name.startsWith("x-amz-"));
  if (!mustBe.every((name) => names.split(";").includes(name))) return "AccessDenied";
  const hash = String(headers["x-amz-content-sha256"]);
  if (hash !== sha256(body)) return "XAmzContentSHA256Mismatch";
  const lines = names.split(";").map((name) => `${name}:${String(headers[name]).trim()}\n`);
  const asked = [method, canonicalPath, canonicalQuery(query), lines.join(""), names, hash].join("\n");
  return signed === signature(time, asked, service) ? null : "SignatureDoesNotMatch";
}
