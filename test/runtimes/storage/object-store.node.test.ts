// The snapshot commands with an object store: object names, all kinds of keys, and the names that an earlier version
// used.
import assert from "node:assert/strict";
import { after, before } from "node:test";
import { gzipSync } from "node:zlib";
import { openStorage } from "../../../runtimes/storage/unstorage.ts";
import { concat, utf8 } from "../../../src/util/bytes.ts";
import { type Ran, run } from "../../cli/fake-io.ts";
import { testWith } from "../../support/each-test.ts";
import { packSnapshotTar } from "../../support/tar.ts";
import { freePorts } from "../../support/ports.ts";
import { FakeBucket, KEYS } from "./fake-bucket.ts";

const META = { Version: 1, ID: "2-13-1600000000000", Index: 13, Term: 2 };
const SNAPSHOT = gzipSync(concat(packSnapshotTar(META, [utf8("records of another program")], 0)));
const AGENT = {
  "GET /v1/snapshot": { body: new Uint8Array(SNAPSHOT) },
  "PUT /v1/snapshot": "",
  "GET /v1/agent/self": { body: { Config: { Version: "1.2.3", Datacenter: "dc1", NodeName: "n1" }, Stats: {} } },
};

const bucket = new FakeBucket();
before(() => bucket.start());
after(() => bucket.stop());
const test = testWith({
  before: () => {
    bucket.objects.clear();
    bucket.hidesWhatIsMissing = false;
  },
});

function snapshot(words: string[], env: Record<string, string> = {}): Promise<Ran> {
  const all = { ...bucket.environment, ...env };
  return run(["snapshot", ...words], AGENT, (io) => void (io.storage = (url) => openStorage(url, all)));
}
const well = ({ code, err }: Ran): void => assert.deepEqual([code, err.replace(/^Another program.*\n/m, "")], [0, ""]);

test("object storage: a snapshot is saved and found under its exact name, whatever its characters", async () => {
  const keys = [
    "nightly_2026.snap",
    "a/b/nightly_2026.snap",
    "with space.snap",
    "in a folder/x.snap",
    "a+b.snap",
    "café/é.snap",
    "100%.snap",
    "a%20b/c%20d.snap",
    "a//x.snap",
    "//x.snap",
    "a//b/x.snap",
    "it's (1)!*.snap",
    "a:b@c,d;e=f&g$.snap",
    "a#b.snap",
    "\u{1f600}.snap",
  ];
  for (const key of keys) {
    bucket.objects.clear();
    well(await snapshot(["save", `s3://b/${key}`]));
    assert.deepEqual([...bucket.objects.keys()], [key]);
    well(await snapshot(["inspect", `s3://b/${key}`]));
    const restored = await snapshot(["restore", `s3://b/${key}`]);
    well(restored);
    const sent = restored.io.agent.asked.find(({ line }) => line === "PUT /v1/snapshot");
    assert.deepEqual(Buffer.from(sent?.bytes ?? []), SNAPSHOT);
  }
  well(await snapshot(["save", "-append-filename=dc", `s3://b/x.snap?endpoint=${bucket.endpoint}`]));
  assert.ok(bucket.objects.has("x-dc1.snap"));
  const dots = await snapshot(["save", "s3://b/a/../x.snap"]);
  assert.match(dots.err, /"a\/\.\.\/x\.snap" cannot be requested over HTTP/);
});

test("object storage: a snapshot that 0.1.0 saved under an escaped name is found by either name", async () => {
  const written: [given: string, key: string][] = [
    ["nightly_2026.snap", "nightly_5f2026.snap"],
    ["backup/nightly_2026.snap", "backup/nightly_5f2026.snap"],
    ["a%20folder/a b+é.snap", "a folder/a_20b_2b_c3_a9.snap"],
    ["a//x_y.snap", "a/x_5fy.snap"],
  ];
  for (const [given, key] of written)
    for (const hidesWhatIsMissing of [false, true]) {
      bucket.hidesWhatIsMissing = hidesWhatIsMissing;
      bucket.objects.clear();
      bucket.objects.set(key, SNAPSHOT);
      for (const name of [given, key]) {
        well(await snapshot(["inspect", `s3://b/${name}`]));
        well(await snapshot(["restore", `s3://b/${name}`]));
      }
    }
  // The current name takes precedence over the old one.
  bucket.objects.set("x_5fy.snap", Buffer.from("old"));
  well(await snapshot(["save", "s3://b/x_y.snap"]));
  well(await snapshot(["restore", "s3://b/x_y.snap"]));
  assert.equal(String(bucket.objects.get("x_5fy.snap")), "old");
});

test("object storage: a presigned URL is used unchanged, and only for its signed operation", async () => {
  const key = "a folder/nightly_2026+é.snap";
  well(await snapshot(["save", bucket.presigned("PUT", key)]));
  assert.deepEqual([...bucket.objects.keys()], [key]);
  well(await snapshot(["inspect", bucket.presigned("GET", key)]));
  well(await snapshot(["restore", bucket.presigned("GET", key)]));
  const refused = await snapshot(["save", bucket.presigned("GET", key)]);
  assert.deepEqual([refused.code, /403 SignatureDoesNotMatch/.test(refused.err)], [1, true]);
  assert.doesNotMatch(refused.err, /Signature=/, "who reads the log may not use it");
});

test("errors from the object store are passed on to the user", async () => {
  const refused: [url: string, env: Record<string, string>, why: RegExp][] = [
    ["s3://b/x", { AWS_SESSION_TOKEN: "" }, /403 InvalidToken/],
    ["s3://b/x", { AWS_SECRET_ACCESS_KEY: "another" }, /403 SignatureDoesNotMatch/],
    ["s3://none/x", {}, /404 NoSuchBucket/],
  ];
  for (const [url, env, why] of refused)
    for (const command of ["save", "restore"]) assert.match((await snapshot([command, url], env)).err, why);
  assert.match((await snapshot(["restore", "s3://b/x"])).err, /no such snapshot/);
  const [port] = await freePorts(1);
  const nobody = await snapshot(["save", "s3://b/x"], { AWS_ENDPOINT_URL: `http://127.0.0.1:${port}` });
  assert.match(nobody.err, /PUT http:.*ECONNREFUSED/);
  const gone = await snapshot(["restore", bucket.presigned("GET", "gone")]);
  assert.match(gone.err, /gone: no such snapshot/);
  assert.doesNotMatch(gone.err, /Signature=/);
});

test("R2 works like S3, including temporary credentials", async () => {
  const keys = { R2_ACCESS_KEY_ID: KEYS.id, R2_SECRET_ACCESS_KEY: KEYS.secret, R2_SESSION_TOKEN: KEYS.token };
  const url = `r2://b/nightly_2026.snap?endpoint=${bucket.endpoint}`;
  well(await snapshot(["save", url], keys));
  assert.deepEqual([...bucket.objects.keys()], ["nightly_2026.snap"]);
  well(await snapshot(["restore", url], keys));
});
