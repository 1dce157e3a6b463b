// Where the S3 client sends its requests, and what it says. No request leaves the process.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openStorage } from "../../../runtimes/storage/unstorage.ts";

const KEYS = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b" };
const FIPS = { AWS_USE_FIPS_ENDPOINT: "true" };
const DUAL = { AWS_USE_DUALSTACK_ENDPOINT: "true" };

async function putTo(place: string, env: object): Promise<{ url: string; md5: string | null }> {
  let seen = { url: "", md5: null as string | null };
  const storage = await openStorage(place, { ...KEYS, ...env }, async (url, init) => {
    seen = { url: url.href, md5: new Headers(init.headers).get("content-md5") };
    return new Response();
  });
  await storage.set("x", new TextEncoder().encode("abc"));
  return seen;
}

test("the S3 endpoint is derived from the region's AWS partition and environment variables", async () => {
  for (const [region, env, base] of [
    ["eu-west-1", {}, "s3.eu-west-1.amazonaws.com/b"],
    ["cn-north-1", {}, "s3.cn-north-1.amazonaws.com.cn/b"],
    ["eusc-de-east-1", {}, "s3.eusc-de-east-1.amazonaws.eu/b"],
    ["eu-west-1", DUAL, "s3.dualstack.eu-west-1.amazonaws.com/b"],
    ["us-gov-west-1", FIPS, "b.s3-fips.us-gov-west-1.amazonaws.com"],
    ["us-east-2", { ...FIPS, ...DUAL }, "b.s3-fips.dualstack.us-east-2.amazonaws.com"],
    ["us-east-2", { ...FIPS, AWS_ENDPOINT_URL_S3: "https://own.test/" }, "own.test/b"],
  ] as const)
    assert.equal((await putTo(`s3://b/f?region=${region}`, env)).url, `https://${base}/f/x`);
});

test("an S3 upload carries an MD5 checksum, except with a legacy presigned URL", async () => {
  const places = ["s3://b", "https://own.test/b?X-Amz-Signature=1", "https://own.test/b?Signature=1"];
  assert.deepEqual(await Promise.all(places.map(async (place) => (await putTo(place, {})).md5)), [
    "kAFQmDzST7DWlj99KOF/cg==",
    "kAFQmDzST7DWlj99KOF/cg==",
    null,
  ]);
});

test("the error for an S3 bucket in another region suggests ?region=, not AWS_REGION", async () => {
  const moved = async () => new Response("", { status: 301, headers: { "x-amz-bucket-region": "eu-west-1" } });
  await assert.rejects(
    (await openStorage("s3://b", KEYS, moved)).get("x"),
    ({ message }) => message.includes("use ?region=eu-west-1") && !message.includes("AWS_REGION"),
  );
});
