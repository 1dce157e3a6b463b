import assert from "node:assert/strict";
import { test } from "node:test";
import { awsCredentials, configuredRegion } from "../../../runtimes/cloud/aws-credentials.ts";
import { signedHeaders } from "../../../runtimes/cloud/signature-v4.ts";
import { type Machine, mockCloud, NOW_MS, type Seen } from "./mock-cloud.ts";

const IMDS = "http://169.254.169.254/latest";
const ROLES = `${IMDS}/meta-data/iam/security-credentials/`;
const keys = (id: string) => ({
  AccessKeyId: id,
  SecretAccessKey: "s",
  Token: "t",
  Expiration: "2026-01-01T01:00:00Z",
});
const section = (name: string, id: string) =>
  `[${name}]\naws_access_key_id = ${id} # note\r\naws_secret_access_key=s\n`;

/** Each key's id tells how it was obtained. */
const routes = {
  [`${IMDS}/api/token`]: ({ method }: Seen) => `${method} session`,
  [ROLES]: "web\n",
  [`${ROLES}web`]: ({ headers }: Seen) => keys(`instance by ${headers?.["x-aws-ec2-metadata-token"] ?? "version 1"}`),
  "http://169.254.170.2/v2/credentials/1": keys("task"),
  "http://169.254.170.23/v1": ({ headers }: Seen) => keys(`pod by ${headers?.authorization}`),
  "https://sts.eu-west-1.amazonaws.com/": ({ fields: { Action, RoleArn, WebIdentityToken }, headers }: Seen) => {
    const by =
      WebIdentityToken ?? /Credential=(.*)\/20260101\/eu-west-1\/sts\//.exec(headers?.authorization ?? "")?.[1];
    return `<R><${Action}Result><Credentials><AccessKeyId>${RoleArn} by ${by}</AccessKeyId>
      <SecretAccessKey>s</SecretAccessKey></Credentials></${Action}Result></R>`;
  },
};
const config = (text: string) => ({ files: { "/me/.aws/config": text, "/jwt": "jwt\n" } });

const CASES: [Machine, string | RegExp][] = [
  [
    { ...config(section("default", "x")), env: { AWS_ACCESS_KEY_ID: "environment", AWS_SECRET_ACCESS_KEY: "s" } },
    "environment",
  ],
  [
    { files: { "/me/.aws/config": section("default", "x"), "/me/.aws/credentials": section("default", "file") } },
    "file",
  ],
  [{ ...config(section("profile p", "profile") + section("p", "x")), env: { AWS_PROFILE: "p" } }, "profile"],
  [{ ...config(""), env: { AWS_WEB_IDENTITY_TOKEN_FILE: "/jwt", AWS_ROLE_ARN: "a" } }, "a by jwt"],
  [
    config("[default]\nrole_arn=a\nsource_profile=b\n[profile b]\nrole_arn=b\nweb_identity_token_file=/jwt"),
    "a by b by jwt",
  ],
  [config(`${section("default", "own keys")}role_arn=a\nsource_profile=default`), "a by own keys"],
  [config("[default]\nrole_arn=a\ncredential_source=Ec2InstanceMetadata"), "a by instance by PUT session"],
  [
    { ...config("[default]\ncredential_process=get keys"), programs: { "/bin/sh": (args) => keys(args[1]!) } },
    "get keys",
  ],
  [{ env: { AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: "/v2/credentials/1" } }, "task"],
  [
    {
      ...config(""),
      env: {
        AWS_CONTAINER_CREDENTIALS_FULL_URI: "http://169.254.170.23/v1",
        AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: "/jwt",
      },
    },
    "pod by jwt",
  ],
  [config("[default]\nregion=x"), "instance by PUT session"],
  [{ routes: { ...routes, [`${IMDS}/api/token`]: () => new Response("", { status: 403 }) } }, "instance by version 1"],
  [{ env: { AWS_EC2_METADATA_DISABLED: "true" } }, /no AWS credentials: set/],
  [{ env: { AWS_PROFILE: "typo" } }, /"typo" does not exist/],
  [{ env: { AWS_CONTAINER_CREDENTIALS_FULL_URI: "http://127.0.0.1.example/" } }, /must use HTTPS/],
  [config("[default]\nrole_arn=a\nsource_profile=default"), /source_profile loop/],
  [config("[default]\nsso_session=a"), /interactive login/],
];

for (const [machine, expected] of CASES)
  test(`the AWS credentials lookup returns ${expected}`, async () => {
    const found = awsCredentials(mockCloud({ routes, ...machine }), "eu-west-1")();
    if (typeof expected === "string") assert.equal((await found).accessKeyId, expected);
    else await assert.rejects(found, expected);
  });

test("AWS credentials are cached, renewed early, and survive an outage until they expire", async () => {
  const served: Machine["routes"] = { "http://169.254.170.2/": keys("first") };
  const host = mockCloud({ routes: served, env: { AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: "/" } });
  const get = awsCredentials(host, "eu-west-1");
  const at = async (minutes: number) => {
    host.nowMs = NOW_MS + minutes * 60_000;
    return (await get()).accessKeyId;
  };
  await Promise.all([at(50), at(50)]);
  served["http://169.254.170.2/"] = keys("second");
  assert.deepEqual([await at(54), await at(56), host.seen.length], ["first", "second", 2]);
  delete served["http://169.254.170.2/"];
  assert.equal(await at(59), "second");
  await assert.rejects(at(60), /connection refused/);
});

test("the AWS profile's region is not read from a nested setting", async () => {
  assert.equal(await configuredRegion(mockCloud(config("[default]\nregion = a\ns3 =\n  region = b"))), "a");
});

test("AWS request signatures match the examples in the S3 documentation", async () => {
  const sign = async (path: string, headers = {}) =>
    (
      await signedHeaders(
        { accessKeyId: "id", secretAccessKey: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY" },
        {
          method: "GET",
          url: new URL(path, "https://examplebucket.s3.amazonaws.com"),
          headers,
          region: "us-east-1",
          atMs: Date.parse("2013-05-24"),
          bodyHash: "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
        },
      )
    ).authorization?.slice(-64);
  assert.equal(await sign("/?prefix=J&max-keys=2"), "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
  assert.equal(
    await sign("/test.txt", { Range: "bytes=0-9" }),
    "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
  );
});
