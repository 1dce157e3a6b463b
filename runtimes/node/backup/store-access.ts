// How Node, Bun and Deno reach a web server or a bucket, for backups and snapshots alike: with the environment's proxy,
// and with everything that the AWS SDKs read.
import { buffer } from "node:stream/consumers";
import { awsCredentials, configuredRegion } from "../../cloud/aws-credentials.ts";
import { readRequired } from "../../cloud/host.ts";
import { processHost } from "../../cloud/process-host.ts";
import { type Bucket, openBucket } from "../../storage/bucket.ts";
import type { Sender } from "../../storage/requests.ts";
import { type Environment, proxyFor } from "../checks/proxy-environment.ts";
import { IS_DENO } from "../tls/deno-chain.ts";
import { denoAuthorities, httpsFetch, withRedirects } from "../tls/deno-fetch.ts";

/** The pauses between them add up to between 3 and 6 seconds. */
const ATTEMPTS = 7;
/** Bun's and Deno's own `fetch` use the environment's proxy. */
const IS_NODE = process.versions["bun"] === undefined && !IS_DENO;

/** @param authority certificates to trust besides the usual ones. */
export function processSender(env: Environment, limits: Pick<Sender, "timeoutMs">, authority?: string): Sender {
  let ownFetch: ReturnType<typeof httpsFetch> | undefined;
  const once = async (url: URL, init: RequestInit): Promise<Response> => {
    const isOwn =
      (url.protocol === "https:" && (IS_DENO || authority !== undefined)) || (IS_NODE && proxyFor(url, env) !== null);
    const request = new Request(url, init);
    const response = await (isOwn
      ? (ownFetch ??= httpsFetch([...denoAuthorities(), ...(authority ? [authority] : [])], env, buffer))(request)
      : fetch(request));
    // A request that is collected loses its signal, so it must live as long as its reply.
    return Object.assign(response, { request });
  };
  const following = withRedirects(once);
  return {
    ...limits,
    attempts: ATTEMPTS,
    fetch: (url, init) => (init.redirect === "manual" ? once : following)(url, init),
  };
}

/** Opens the bucket of an `s3:` or `r2:` URL. @throws Error that says what to set. */
export async function processBucket(url: URL, env: Environment, limits: Pick<Sender, "timeoutMs">): Promise<Bucket> {
  const host = processHost(env);
  const bundle = url.protocol === "s3:" ? env["AWS_CA_BUNDLE"] : "";
  return await openBucket(url, env, processSender(env, limits, bundle ? await readRequired(host, bundle) : undefined), {
    region: () => configuredRegion(host),
    keys: (region) => awsCredentials(host, region),
  });
}
