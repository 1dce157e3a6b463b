// The hosts of AWS services. It needs nothing of Node.
// https://docs.aws.amazon.com/sdkref/latest/guide/feature-endpoints.html
import { type CloudHost, fail } from "./cloud-host.ts";

/** For each partition: how its regions begin, its domain, and its domain for both IP versions. */
const PARTITIONS = [
  ["cn-", "amazonaws.com.cn", "api.amazonwebservices.com.cn"],
  ["eusc-", "amazonaws.eu", "api.amazonwebservices.eu"],
  ["", "amazonaws.com", "api.aws"],
] as const;

/** True if an environment variable turns something on. */
export const isTrue = (value: string | undefined): boolean => value?.toLowerCase() === "true";

/** The URL of a service in a region, unless the environment names another. */
export function awsEndpoint(env: CloudHost["env"], service: string, region: string): string {
  const given = env[`AWS_ENDPOINT_URL_${service.toUpperCase()}`] || env["AWS_ENDPOINT_URL"];
  if (given) return given;
  if (!/^[a-z\d-]+$/.test(region)) fail("the AWS region must be a name such as eu-west-1");
  const [, classic, dualStack] = PARTITIONS.find(([start]) => region.startsWith(start))!;
  // In GovCloud, the regular endpoints of EC2 and STS are the FIPS ones.
  const isAlwaysFips = region.startsWith("us-gov-") && (service === "ec2" || service === "sts");
  const name = isTrue(env["AWS_USE_FIPS_ENDPOINT"]) && !isAlwaysFips ? `${service}-fips` : service;
  if (!isTrue(env["AWS_USE_DUALSTACK_ENDPOINT"])) return `https://${name}.${region}.${classic}/`;
  return service === "s3"
    ? `https://${name}.dualstack.${region}.${classic}/`
    : `https://${name}.${region}.${dualStack}/`;
}
