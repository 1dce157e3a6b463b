// Endpoints of AWS services, signed requests to them, and the instance metadata service.
// https://docs.aws.amazon.com/sdkref/latest/guide/settings-reference.html
import { createHash } from "node:crypto";
import { type CloudHost, fail, readRequired } from "./host.ts";
import { fetchText } from "./requests.ts";
import { signedHeaders, type SigningKeys } from "./signature-v4.ts";

/** One service in one region. */
export interface AwsService {
  readonly service: string;
  readonly region: string;
  /** Null for an anonymous request. */
  readonly keys: SigningKeys | null;
  readonly endpoint?: string | undefined;
}

const isTrue = (value: string | undefined): boolean => value?.toLowerCase() === "true";

/** Posts a request, and returns the reply's body. */
export async function callAws(
  host: CloudHost,
  to: AwsService,
  headers: Record<string, string>,
  body: string,
): Promise<string> {
  const { service, region, keys } = to;
  const url = to.endpoint || endpointOf(host, to);
  if (!URL.canParse(url)) fail(`the endpoint of ${service} is not a URL`);
  const bodyHash = createHash("sha256").update(body).digest("hex");
  const unsigned = { method: "POST", url: new URL(url), bodyHash, region, service, headers, atMs: host.wall() };
  const bundle = host.env["AWS_CA_BUNDLE"];
  const tls = bundle ? { ca: await readRequired(host, bundle) } : {};
  return fetchText(host, { url, body, tls, headers: keys === null ? headers : signedHeaders(keys, unsigned) });
}

function endpointOf({ env }: CloudHost, { service, region }: AwsService): string {
  const given = env[`AWS_ENDPOINT_URL_${service.toUpperCase()}`] || env["AWS_ENDPOINT_URL"];
  if (given) return given;
  if (!/^[a-z\d-]+$/.test(region)) fail("the AWS region must be a name such as eu-west-1");
  const [classic, dualStack] = region.startsWith("cn-")
    ? ["amazonaws.com.cn", "api.amazonwebservices.com.cn"]
    : ["amazonaws.com", "api.aws"];
  // In GovCloud, the regular endpoints of EC2 and STS are the FIPS ones.
  const hasFipsName = isTrue(env["AWS_USE_FIPS_ENDPOINT"]) && (service === "ecs" || !region.startsWith("us-gov-"));
  const domain = isTrue(env["AWS_USE_DUALSTACK_ENDPOINT"]) ? dualStack : classic;
  return `https://${service}${hasFipsName ? "-fips" : ""}.${region}.${domain}/`;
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
  }
  return (path) => fetchText(host, { url: `${base}/${path}`, headers, isMetadata: true });
}
