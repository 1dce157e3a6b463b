// unstorage and its drivers alter keys and values. The adapter must hide that completely.
import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { readdirSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { convertV4MiniflareOptions, Miniflare } from "miniflare";
import { createStorage, type Driver } from "unstorage";
import fsLite from "unstorage/drivers/fs-lite";
import httpDriver from "unstorage/drivers/http";
import memory from "unstorage/drivers/memory";
import r2Binding from "unstorage/drivers/cloudflare-r2-binding";
import { fromUnstorage, openStorage, withReasons } from "../../../runtimes/storage/unstorage.ts";
import { createClient } from "../../../src/client/index.ts";
import { FakeClock, settle } from "../../client/fake-clock.ts";
import { FakeConsul } from "../../client/fake-consul.ts";
import { temporaryDir } from "../../support/process.ts";

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const text = (value: Uint8Array | null | undefined): string | null => (value ? new TextDecoder().decode(value) : null);
/** Names that unstorage would confuse with each other, or treat as folders. */
const names = [
  "web",
  "web/",
  "/web",
  "a/b",
  "a//b",
  "a:b",
  "a",
  "a?b=1",
  "../a",
  "a/../b",
  "ä",
  "_",
  "_5f",
  "A",
  "a.snap",
];

async function keepsNamesApart(driver: Driver): Promise<void> {
  const storage = fromUnstorage(createStorage({ driver }));
  for (const name of names) await storage.set(name, bytes(name));
  for (const name of names) assert.equal(text(await storage.get(name)), name, `under ${name}`);
  assert.equal(await storage.get("none"), null);
  for (const name of ["", ".", ".."]) await assert.rejects(storage.set(name, bytes("x")), /is not a valid name/);
}

/** Strings that unstorage would convert, and bytes that are not valid text. */
const values = [
  ...["", "123", "true", "null", '{"a":1}', '"text"', "base64:aGk=", "12345678901234567890"].map(bytes),
  Uint8Array.from({ length: 70_000 }, (_, at) => (at * 7) % 256),
];

async function keepsValues(driver: Driver): Promise<void> {
  const storage = fromUnstorage(createStorage({ driver }));
  for (const [at, value] of values.entries()) {
    await storage.set(`v${at}`, value);
    const read = await storage.get(`v${at}`);
    assert.ok(read instanceof Uint8Array);
    assert.deepEqual(Uint8Array.from(read), value, `value ${at}`);
  }
}

test("plain unstorage merges some keys and guesses value types, which is why the wrapper exists", async () => {
  const storage = createStorage({ driver: memory() });
  await storage.setItem("web/", "1");
  assert.equal(await storage.getItem("web"), 1);
  await storage.setItem("a/b", "null");
  assert.equal(await storage.getItem("a:b?x=1"), null);
});

test("unstorage in memory: names stay distinct, and values are stored as copies of the bytes", async () => {
  await keepsNamesApart(memory());
  await keepsValues(memory());
  const storage = fromUnstorage(createStorage({ driver: memory() }));
  const value = bytes("abc");
  await storage.set("k", value);
  value.fill(0);
  assert.equal(text(await storage.get("k")), "abc");
});

test("unstorage in files: names stay distinct, create no folders and cannot escape the directory", async () => {
  const dir = temporaryDir();
  try {
    await keepsNamesApart(fsLite({ base: dir.path }));
    await keepsValues(fsLite({ base: dir.path }));
    const entries = readdirSync(dir.path, { withFileTypes: true });
    assert.ok(entries.every((entry) => entry.isFile()));
    assert.ok(entries.length >= names.length);
    const storage = await openStorage(`file://${dir.path}/sub`);
    await storage.set("k", bytes("v"));
    assert.equal(text(await storage.get("k")), "v");
  } finally {
    dir.remove();
  }
});

test("an unstorage driver without raw values, such as KV or Redis, stores base64", async () => {
  const held = new Map<string, unknown>();
  const driver: Driver = {
    hasItem: (key) => held.has(key),
    getItem: (key) => (held.get(key) ?? null) as string | null,
    setItem: (key, value) => void held.set(key, value),
    getKeys: () => [...held.keys()],
  };
  await keepsNamesApart(driver);
  await keepsValues(driver);
  assert.ok([...held.values()].every((value) => typeof value === "string" && value.startsWith("base64:")));
});

test("large values are stored in Workers KV in unstorage's own format", async () => {
  const script = await builtForWorkers();
  const worker = new Miniflare(
    convertV4MiniflareOptions({
      modules: true,
      script,
      compatibilityDate: "2026-04-01",
      cf: false,
      kvNamespaces: ["KV"],
    }),
  );
  try {
    const url = await worker.ready;
    for (const length of [0, 1, 120_001, 3_000_000]) {
      const value = Uint8Array.from({ length }, (_, at) => (at * 7) % 256);
      const answer = await fetch(url, { method: "PUT", body: value });
      assert.equal(answer.status, 200, await answer.text());
      const { get } = (await worker.getKVNamespace("KV")) as unknown as { get(key: string): Promise<string | null> };
      const kept = await get("proconsul-a");
      assert.ok(kept === `base64:${Buffer.from(value).toString("base64")}`, `${length} bytes`);
      assert.deepEqual(Buffer.from(await (await fetch(url)).arrayBuffer()), Buffer.from(value));
    }
  } finally {
    await worker.dispose();
  }
});

/** Builds a Worker that stores PUT bodies, with its KV namespace as the second-level cache. */
async function builtForWorkers(): Promise<string> {
  const contents = `
    import { createStorage } from "unstorage";
    import kv from "unstorage/drivers/cloudflare-kv-binding";
    import { fromUnstorage } from "./runtimes/storage/unstorage.ts";
    export default {
      async fetch(request, { KV }) {
        const storage = fromUnstorage(createStorage({ driver: kv({ binding: KV }) }));
        if (request.method !== "PUT") return new Response(await storage.get("proconsul-a"));
        await storage.set("proconsul-a", new Uint8Array(await request.arrayBuffer()));
        return new Response();
      },
    };`;
  const resolveDir = fileURLToPath(new URL("../../../", import.meta.url));
  const { outputFiles } = await build({
    stdin: { contents, resolveDir, loader: "ts" },
    bundle: true,
    write: false,
    format: "esm",
    conditions: ["workerd", "worker", "browser"],
    external: ["unstorage/drivers/*.js", "ioredis"],
    logLevel: "error",
  });
  return (outputFiles[0] as { text: string }).text;
}

test("the unstorage wrapper reads every binary type from a driver as bytes", async () => {
  const shapes: [unknown, string][] = [
    [bytes("abc").buffer, "abc"],
    [Buffer.from("abc"), "abc"],
    [bytes("xabcx").subarray(1, 4), "abc"],
    ["abc", "abc"],
    [new Blob(["abc"]), "abc"],
    [new Response("abc").body, "abc"],
  ];
  for (const [shape, expected] of shapes) {
    const storage = fromUnstorage({
      getItemRaw: async () => shape,
      setItemRaw: async () => {},
      hasItem: async () => true,
    });
    assert.equal(text(await storage.get("k")), expected);
  }
  const odd = fromUnstorage({ getItemRaw: async () => 123, setItemRaw: async () => {}, hasItem: async () => true });
  await assert.rejects(async () => odd.get("k"), /instead of bytes/);
});

test("unstorage over HTTP: a missing value is null, and a server error is an error", async () => {
  const held = new Map<string, Buffer>();
  let isBroken = false;
  const server = createServer(async (request, response) => {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    const path = request.url ?? "";
    if (isBroken && request.method !== "HEAD") return response.writeHead(403).end();
    if (request.method === "PUT") held.set(path, Buffer.concat(chunks));
    const found = held.get(path);
    return found === undefined ? response.writeHead(404).end() : response.end(found);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}/store`;
  try {
    await keepsNamesApart(httpDriver({ base }));
    await keepsValues(httpDriver({ base }));
    const storage = await openStorage(base);
    await storage.set("k", bytes("v"));
    assert.equal(text(await storage.get("k")), "v");
    assert.equal(await storage.get("none"), null);
    await storage.set("nightly_2026.snap", bytes("new"));
    assert.equal(String(held.get("/store/nightly_2026.snap")), "new");
    // Where 0.1.0 wrote it.
    held.set("/store/a_5fb.snap", Buffer.from("old"));
    assert.equal(text(await storage.get("a_b.snap")), "old");
    isBroken = true;
    await assert.rejects(async () => storage.get("k"));
  } finally {
    server.closeAllConnections();
    server.close();
  }
});

test("the error for an unreachable Redis gives the cause, not the retry count", async () => {
  const connection = new EventEmitter();
  let error: Error | null = new Error("Reached the max retries per request limit");
  const storage = withReasons(
    { get: async () => (error === null ? bytes("v") : Promise.reject(error)), set: async () => {} },
    connection,
  );
  connection.emit("error", new Error("connect ECONNREFUSED 127.0.0.1:6379"));
  await assert.rejects(storage.get("k"), /ECONNREFUSED/);
  connection.emit("ready");
  await assert.rejects(storage.get("k"), /max retries/);
  error = null;
  assert.equal(text(await storage.get("k")), "v");
});

test("storage in R2 works through the Worker's binding", async () => {
  const worker = new Miniflare(
    convertV4MiniflareOptions({ modules: true, script: "export default {}", cf: false, r2Buckets: ["BUCKET"] }),
  );
  try {
    const binding = (await worker.getR2Bucket("BUCKET")) as never;
    await keepsNamesApart(r2Binding({ binding }));
    await keepsValues(r2Binding({ binding }));
  } finally {
    await worker.dispose();
  }
});

test("object storage: the error for a store that cannot be opened says what to set or install", async () => {
  await assert.rejects(openStorage("ftp://host/x"), /no storage for "ftp:": one of file, memory, http/);
  await assert.rejects(openStorage("s3://bucket/x"), /AWS_ACCESS_KEY_ID is not set/);
  await assert.rejects(openStorage("r2://bucket/x", { CLOUDFLARE_ACCOUNT_ID: "a" }), /R2_ACCESS_KEY_ID is not set/);
  await assert.rejects(openStorage("redis://127.0.0.1:6379/0/x"), /npm install unstorage ioredis/);
});

test("a new client process starts from its file cache while all servers are down", async () => {
  const dir = temporaryDir();
  try {
    const clock = new FakeClock();
    const consul = new FakeConsul(clock);
    consul.instances = [{ id: "a" }];
    const options = { fetch: consul.fetch, clock, storage: await openStorage(`file://${dir.path}`) };
    const first = createClient(options);
    await first.discover("web", { background: true }).ready();
    await settle(20);
    await first.close();
    consul.go("refused");
    const second = createClient(options);
    const { value, source, stale } = await second.discover("web", { background: true }).ready();
    assert.deepEqual([value.map(({ id }) => id), source, stale], [["a"], "storage", true]);
    await second.close();
  } finally {
    dir.remove();
  }
});
