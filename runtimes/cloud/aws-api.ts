// Signed requests to AWS services, and the instance metadata service.
// https://docs.aws.amazon.com/sdkref/latest/guide/settings-reference.html
import { createHash } from "node:crypto";
import { awsEndpoint, isTrue } from "./aws-endpoints.ts";
import { type CloudHost, fail, readRequired } from "./cloud-host.ts";
import { fetchText, hasStatus } from "./requests.ts";
import { signedHeaders, type SigningCredentials } from "./signature-v4.ts";

/** One service in one region. */
export interface AwsService {
  readonly service: string;
  readonly region: string;
  /** Null for an anonymous request. */
  readonly keys: SigningCredentials | null;
  readonly endpoint?: string | undefined;
}

/** Posts a request, and returns the reply's body. */
export async function callAws(
  host: CloudHost,
  to: AwsService,
  headers: Record<string, string>,
  body: string,
): Promise<string> {
  const { service, region, keys } = to;
  const url = to.endpoint || awsEndpoint(host.env, service, region);
  if (!URL.canParse(url)) fail(`the endpoint of ${service} is not a URL`);
  const bodyHash = createHash("sha256").update(body).digest("hex");
  const unsigned = { method: "POST", url: new URL(url), bodyHash, region, service, headers, atMs: host.wall() };
  const bundle = host.env["AWS_CA_BUNDLE"];
  const tls = bundle ? { ca: await readRequired(host, bundle) } : {};
  return fetchText(host, { url, body, tls, headers: keys === null ? headers : await signedHeaders(keys, unsigned) });
}

/** Opens a session with the instance metadata service. Returns a reader for paths below `/latest/`. */
export async function instanceMetadata(host: CloudHost): Promise<(path: string) => Promise<string>> {
  const { env } = host;
  if (isTrue(env["AWS_EC2_METADATA_DISABLED"])) fail("AWS_EC2_METADATA_DISABLED is set");
  const isIpv6 = env["AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"]?.toLowerCase() === "ipv6";
  const origin = env["AWS_EC2_METADATA_SERVICE_ENDPOINT"] || `http://${isIpv6 ? "[fd00:ec2::254]" : "169.254.169.254"}`;
  const base = `${origin.replace(/\/$/, "")}/latest`;
  const headers: Record<string, string> = {};
  try {
    headers["x-aws-ec2-metadata-token"] = await fetchText(host, {
      url: `${base}/api/token`,
      method: "PUT",
      headers: { "x-aws-ec2-metadata-token-ttl-seconds": "60" },
      isMetadata: true,
    });
  } catch (error) {
    // Version 1 needs no token. With a hop limit of 1, it is the only version that a container can use.
    if (isTrue(env["AWS_EC2_METADATA_V1_DISABLED"])) throw error;
    const hint = `no session token was given (${(error as Error).message}): in a container, set the instance's hop limit to 2`;
    return (path) =>
      fetchText(host, { url: `${base}/${path}`, isMetadata: true }).catch((refusal: Error) => {
        if (hasStatus(refusal, 401)) refusal.message += `; ${hint}`;
        throw refusal;
      });
  }
  return (path) => fetchText(host, { url: `${base}/${path}`, headers, isMetadata: true });
}
