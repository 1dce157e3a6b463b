// How Node, Bun and Deno reach a web server or a bucket, for backups and snapshots alike: with the environment's proxy,
// and with everything that the AWS SDKs read.
import type { IncomingMessage } from "node:http";
import { buffer } from "node:stream/consumers";
import { awsCredentials, configuredRegion } from "../../cloud/aws-credentials.ts";
import { readRequired } from "../../cloud/cloud-host.ts";
import { processHost } from "../../cloud/process-host.ts";
import { type Bucket, openBucket } from "../../storage/bucket.ts";
import type { StorageSender } from "../../storage/request-retries.ts";
import type { StorageLink } from "../../storage/storage-link.ts";
import type { EnvironmentVariables } from "../checks/proxy-environment.ts";
import { httpsFetch, needsOwnFetch, needsRuntimeProxy, withRedirects } from "../tls/outside-fetch.ts";
import { machineRoots } from "../tls/machine-authorities.ts";
import { FETCH_USER_AGENT } from "../workarounds.ts";

/** How often a request is tried. The pauses between the attempts add up to between 3 and 6 seconds. */
const ATTEMPTS = 7;
/**
 * Larger uploads bypass the runtime's `fetch` if they can. It may give an upload only five minutes, and at the lowest
 * supported rate little more than this is sent in that time.
 */
const RUNTIME_UPLOAD_BYTES_MAX = 512 * 1024;
/**
 * The headers that the runtime's `fetch` adds. Large uploads get them too, or a firewall that goes by them would pass
 * only the small ones.
 */
const RUNTIME_HEADERS = new Map([
  ["accept", "*/*"],
  ["user-agent", FETCH_USER_AGENT],
]);

/** A `Response` with one of these statuses takes no body. */
const BODILESS_STATUSES = new Set([204, 205, 304]);

/** The body of a reply as it arrives. */
async function streamed(reply: IncomingMessage): Promise<Uint8Array | ReadableStream<Uint8Array>> {
  if (BODILESS_STATUSES.has(reply.statusCode ?? 0)) return buffer(reply);
  const chunks: AsyncIterator<Uint8Array> = reply[Symbol.asyncIterator]();
  return new ReadableStream({
    async pull(stream) {
      const { done, value } = await chunks.next();
      if (done) stream.close();
      else stream.enqueue(value);
    },
    cancel: () => void reply.destroy(),
  });
}

/** @param authority certificates to trust besides the usual ones. */
export function processSender(env: EnvironmentVariables, link: StorageLink, authority?: string): StorageSender {
  let ownFetch: ReturnType<typeof httpsFetch> | undefined;
  const once = async (url: URL, init: RequestInit): Promise<Response> => {
    const request = new Request(url, init);
    const isLarge = init.body instanceof Uint8Array && init.body.length > RUNTIME_UPLOAD_BYTES_MAX;
    const isOwn = needsOwnFetch(url, env);
    const replacesRuntime = !isOwn && isLarge && !needsRuntimeProxy(env);
    if (replacesRuntime) for (const [name, value] of RUNTIME_HEADERS) request.headers.set(name, value);
    const response = await (isOwn || replacesRuntime
      ? (ownFetch ??= httpsFetch(authority ? [...machineRoots().map(String), authority] : undefined, env, streamed))(
          request,
        )
      : fetch(request));
    // A request that is collected loses its signal, so it must live as long as its reply.
    return Object.assign(response, { request });
  };
  const following = withRedirects(once);
  return {
    link,
    attempts: ATTEMPTS,
    fetch: (url, init) => (init.redirect === "manual" ? once : following)(url, init),
  };
}

/** Opens the bucket of an `s3:` or `r2:` URL. @throws Error that says what to set. */
export async function processBucket(url: URL, env: EnvironmentVariables, link: StorageLink): Promise<Bucket> {
  const host = processHost(env);
  const bundle = url.protocol === "s3:" ? env["AWS_CA_BUNDLE"] : "";
  return await openBucket(url, env, processSender(env, link, bundle ? await readRequired(host, bundle) : undefined), {
    region: () => configuredRegion(host),
    keys: (region) => awsCredentials(host, region),
  });
}
