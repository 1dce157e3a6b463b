// The virtual clock stands still during work that takes real time.
// It needs a process of its own.
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadPki } from "../../src/features/ca/pki/index.ts";
import { gunzipChunks, gzipChunks } from "../../src/server/snapshots/gzip-chunks.ts";
import { Cluster } from "../server/cluster.ts";
import { noise } from "./noise.ts";

const WORK = {
  "an import": loadPki,
  gzip: () => Array.fromAsync(gunzipChunks(gzipChunks([noise(2 << 20)]))),
  "gzip that fails": () => assert.rejects(Array.fromAsync(gunzipChunks([noise(1000)]))),
  "Web Crypto": async () => {
    const key = await crypto.subtle.importKey("raw", noise(16), "PBKDF2", false, ["deriveBits"]);
    await crypto.subtle.deriveBits({ name: "PBKDF2", hash: "SHA-256", salt: noise(16), iterations: 100_000 }, key, 256);
  },
};

for (const [what, work] of Object.entries(WORK))
  test(`no virtual time passes during ${what}`, async (t) => {
    const cluster = await Cluster.start(0);
    t.after(() => cluster.stop());
    await cluster.run<unknown>(work());
    assert.equal(cluster.nowMs, 0);
  });

test("a gzip stream that nobody reads does not hold the clock", async () => {
  const cluster = await Cluster.start(0);
  void new CompressionStream("gzip").writable.getWriter().write(noise(2 << 20));
  await cluster.advance(1000);
  assert.equal(cluster.nowMs, 1000);
});
