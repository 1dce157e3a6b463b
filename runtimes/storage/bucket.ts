// The one client for S3, R2 and compatible services. Backups, snapshots and the client's cache all use it, so it needs
// nothing of Node.
import { md5 } from "@noble/hashes/legacy.js";
import { awsEndpoint } from "../cloud/aws-endpoints.ts";
import { escapePath, signedHeaders, type SigningCredentials } from "../cloud/signature-v4.ts";
import { send, type StorageSender, type StoreReply, type StoreRequest } from "./request-retries.ts";

type Env = Readonly<Record<string, string | undefined>>;

/** Where the region and the credentials for AWS come from. */
export interface AwsAccount {
  /** "" if none is configured. */
  region(): Promise<string>;
  keys(region: string): () => Promise<SigningCredentials>;
}

/** One bucket. */
export interface Bucket {
  /**
   * Sends a signed request for an object, or for the bucket itself if `key` is "".
   * @param query parameters, of which the empty ones are left out.
   * @throws Error with the server's message.
   */
  send(key: string, request: StoreRequest, query?: Readonly<Record<string, string>>): Promise<StoreReply>;
}

/**
 * Opens the bucket of an `s3:` or `r2:` URL, without making a request.
 * @param account the default knows only the environment's variables.
 * @throws Error that says what to set.
 */
export async function openBucket(
  { protocol, hostname: name, searchParams }: URL,
  env: Env,
  sender: StorageSender,
  account: AwsAccount = environmentAccount(env),
): Promise<Bucket> {
  const given = searchParams.get("endpoint");
  if (protocol === "r2:") {
    const endpoint = given || `https://${need(env, "CLOUDFLARE_ACCOUNT_ID")}.r2.cloudflarestorage.com`;
    return bucketAt(baseOf(endpoint, name), "auto", keysIn(env, "R2"), sender);
  }
  const region = searchParams.get("region") || (await account.region()) || "us-east-1";
  return bucketAt(baseOf(given || awsEndpoint(env, "s3", region), name), region, account.keys(region), sender);
}

/** The header with which a store checks an upload. A bucket with Object Lock refuses a write without one. */
export const checksumOf = (body: Uint8Array): Record<string, string> => ({ "content-md5": md5(body).toBase64() });

/** The FIPS endpoints take a bucket's name only as part of the host. */
function baseOf(endpoint: string, bucket: string): string {
  const origin = endpoint.replace(/\/+$/, "");
  return origin.startsWith("https://s3-fips.")
    ? origin.replace("//", `//${bucket}.`)
    : `${origin}/${escapePath(bucket)}`;
}

function bucketAt(
  base: string,
  region: string,
  keys: () => Promise<SigningCredentials>,
  sender: StorageSender,
): Bucket {
  return {
    async send(key, request, query = {}) {
      if (key.split("/").some((part) => /^\.\.?$/.test(part)))
        throw new Error(`"${key}" cannot be requested over HTTP: "." and ".." are not valid path segments`);
      const search = Object.entries(query)
        .filter(([, value]) => value !== "")
        .map(([name, value]) => `${name}=${escapePath(value).replaceAll("/", "%2F")}`);
      const url = new URL(`${base}${key && `/${escapePath(key)}`}${search.length > 0 ? "?" : ""}${search.join("&")}`);
      const own = await signedPartsOf(request);
      const headers = async (isProbe: boolean): Promise<Record<string, string>> => {
        const parts = isProbe ? await signedPartsOf({ method: "HEAD" }) : own;
        return await signedHeaders(await keys(), { ...parts, url, region, atMs: Date.now() });
      };
      // A signature holds for one URL only.
      return await send(sender, { url, followsRedirects: false, headers }, request);
    },
  };
}

async function signedPartsOf({
  method,
  body,
}: StoreRequest): Promise<{ method: string; bodyHash: string; headers: Record<string, string> }> {
  const hash = await crypto.subtle.digest("SHA-256", (body ?? new Uint8Array(0)) as Uint8Array<ArrayBuffer>);
  return { method, bodyHash: new Uint8Array(hash).toHex(), headers: body ? checksumOf(body) : {} };
}

function environmentAccount(env: Env): AwsAccount {
  return { region: async () => env.AWS_REGION || env.AWS_DEFAULT_REGION || "", keys: () => keysIn(env, "AWS") };
}

function keysIn(env: Env, prefix: string): () => Promise<SigningCredentials> {
  const keys = {
    accessKeyId: need(env, `${prefix}_ACCESS_KEY_ID`),
    secretAccessKey: need(env, `${prefix}_SECRET_ACCESS_KEY`),
    sessionToken: env[`${prefix}_SESSION_TOKEN`],
  };
  return async () => keys;
}

function need(env: Env, name: string): string {
  const value = env[name];
  if (value === undefined || value === "") throw new Error(`${name} is not set`);
  return value;
}
