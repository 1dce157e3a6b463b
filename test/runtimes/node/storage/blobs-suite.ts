// Contract tests for every `Blobs` implementation. The contract is in `src/platform.ts`.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Blobs } from "../../../../src/platform.ts";
import { OperationalError } from "../../../../src/types/error.ts";
import { AssertionError } from "../../../../src/util/assert.ts";

export interface BlobsPlace {
  /** Opens the blobs, with any data that earlier instances left. */
  open(): Promise<Blobs>;
  remove(): Promise<void>;
}

const bytes = (text: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(text);

async function readText(blobs: Blobs, name: string): Promise<string | null> {
  const found = await blobs.read(name);
  return found === null ? null : new TextDecoder().decode(found);
}

async function collect(pieces: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const all: Uint8Array[] = [];
  for await (const piece of pieces) all.push(piece);
  return Buffer.concat(all);
}

/** Declares the tests, each with its own storage. */
export function blobsSuite(name: string, makePlace: () => Promise<BlobsPlace>): void {
  const suiteTest = (title: string, run: (blobs: Blobs, place: BlobsPlace) => Promise<void>): void => {
    test(`${name}: ${title}`, async () => {
      const place = await makePlace();
      try {
        await run(await place.open(), place);
      } finally {
        await place.remove();
      }
    });
  };

  suiteTest("a missing blob reads as null, and can be deleted without an error", async (blobs) => {
    assert.equal(await blobs.read("node-id"), null);
    assert.equal(await blobs.open("node-id"), null);
    assert.deepEqual(await blobs.list(""), []);
    await blobs.delete("node-id");
  });

  suiteTest("a blob stays readable until it is replaced or deleted, even after reopening", async (blobs, place) => {
    await blobs.write("node-id", bytes("one"));
    assert.equal(await readText(blobs, "node-id"), "one");
    await blobs.write("node-id", bytes("the second, longer"));
    assert.equal(await readText(await place.open(), "node-id"), "the second, longer");
    await blobs.write("node-id", bytes(""));
    assert.equal(await readText(await place.open(), "node-id"), "");
    await blobs.delete("node-id");
    assert.equal(await readText(await place.open(), "node-id"), null);
  });

  suiteTest("the blob store copies bytes on both write and read", async (blobs) => {
    const mine = bytes("abc");
    await blobs.write("a", mine);
    mine.fill(0);
    const read = (await blobs.read("a")) as Uint8Array;
    read.fill(1);
    assert.equal(await readText(blobs, "a"), "abc");
    const writer = await blobs.create("b");
    const chunk = bytes("def");
    await writer.write(chunk);
    chunk.fill(0);
    await writer.commit();
    assert.equal(await readText(blobs, "b"), "def");
  });

  suiteTest("writes to one blob take effect in call order", async (blobs) => {
    const reused = new Uint8Array(20_000);
    const all: Promise<void>[] = [];
    for (let i = 1; i <= 20; i += 1) {
      // Earlier writes are larger, so they would finish last if writes were not ordered.
      const own = i === 20 ? bytes("last") : reused.subarray(0, 20_000 - i * 900);
      all.push(i % 7 === 0 ? blobs.delete("a") : blobs.write("a", own));
    }
    await Promise.all(all);
    assert.equal(await readText(blobs, "a"), "last");
  });

  suiteTest("blob names are listed by prefix in sorted order, with slashes unchanged", async (blobs, place) => {
    const names = ["services/b", "services/a", "services", "services-old", "checks/x.y_z-1", "services/a/deep"];
    for (const one of names) await blobs.write(one, bytes(one));
    const again = await place.open();
    assert.deepEqual(await again.list(""), [...names].sort());
    assert.deepEqual(await again.list("services/"), ["services/a", "services/a/deep", "services/b"]);
    assert.deepEqual(await again.list("services"), [
      "services",
      "services-old",
      "services/a",
      "services/a/deep",
      "services/b",
    ]);
    assert.deepEqual(await again.list("none"), []);
    for (const one of names) assert.equal(await readText(again, one), one);
  });

  suiteTest("every blob store method refuses invalid names", async (blobs) => {
    const bad = [
      "",
      "/",
      "/a",
      "a/",
      "a//b",
      ".",
      "..",
      "../a",
      "a/../b",
      "a/.",
      "a b",
      "ü",
      "a\0",
      "a\\b",
      "a%2Fb",
      "a.tmp",
      ".tmp",
      "a.tmp/b",
      "x".repeat(241),
      "a/".repeat(80) + "a",
    ];
    for (const name of bad) {
      const attempts = [
        () => blobs.read(name),
        () => blobs.write(name, bytes("x")),
        () => blobs.delete(name),
        () => blobs.open(name),
        () => blobs.create(name),
      ];
      for (const attempt of attempts) {
        await assert.rejects(
          attempt,
          (error) => error instanceof OperationalError && error.code === "invalid-request",
          JSON.stringify(name),
        );
      }
    }
    assert.deepEqual(await blobs.list(""), []);
    for (const name of ["...", ".hidden", "a.tmp.b", "-", "x".repeat(240), "A/B_c.d-e"]) {
      await blobs.write(name, bytes(name));
      assert.equal(await readText(blobs, name), name);
    }
  });

  suiteTest("a large blob is written and read in pieces, and is invisible until commit", async (blobs, place) => {
    const expected: Uint8Array[] = [];
    const writer = await blobs.create("snapshots/1");
    for (let i = 0; i < 30; i += 1) {
      const chunk = new Uint8Array(50_000 + i * 777).fill(i + 1);
      expected.push(chunk);
      await writer.write(chunk);
    }
    assert.equal(await blobs.read("snapshots/1"), null);
    assert.deepEqual(await blobs.list(""), []);
    await writer.commit();
    const again = await place.open();
    const found = await again.open("snapshots/1");
    assert.ok(found !== null);
    assert.ok(Buffer.concat(expected).equals(await collect(found)));
    assert.ok(Buffer.concat(expected).equals((await again.read("snapshots/1")) as Uint8Array));
  });

  suiteTest("an empty blob exists and has no pieces", async (blobs) => {
    const writer = await blobs.create("empty");
    await writer.commit();
    const found = await blobs.open("empty");
    assert.ok(found !== null);
    assert.equal((await collect(found)).length, 0);
  });

  suiteTest("an aborted write keeps the old blob, and an abort after commit does nothing", async (blobs, place) => {
    await blobs.write("a", bytes("old"));
    const writer = await blobs.create("a");
    await writer.write(bytes("new"));
    await writer.abort();
    await writer.abort();
    assert.equal(await readText(blobs, "a"), "old");
    await assert.rejects(writer.write(bytes("more")), AssertionError);
    await assert.rejects(writer.commit(), AssertionError);
    const second = await blobs.create("a");
    await second.write(bytes("new"));
    await second.commit();
    await second.abort();
    assert.equal(await readText(await place.open(), "a"), "new");
    assert.deepEqual(await blobs.list(""), ["a"]);
  });

  suiteTest("concurrent writers of a blob do not mix their data, and the later commit wins", async (blobs) => {
    const one = await blobs.create("a");
    const two = await blobs.create("a");
    await Promise.all([one.write(bytes("one ")), two.write(bytes("two "))]);
    await Promise.all([one.write(bytes("more one")), two.write(bytes("more two"))]);
    await two.commit();
    await one.commit();
    assert.equal(await readText(blobs, "a"), "one more one");
  });

  suiteTest("a blob's chunks are written in order even if the writes are not awaited", async (blobs) => {
    const writer = await blobs.create("a");
    for (let i = 0; i < 50; i += 1) void writer.write(bytes(`${i} `));
    await writer.commit();
    assert.equal(await readText(blobs, "a"), Array.from({ length: 50 }, (_, i) => `${i} `).join(""));
  });

  suiteTest("an open reader still sees the old blob after a replacement or deletion", async (blobs) => {
    await blobs.write("a", new Uint8Array(600_000).fill(1));
    await blobs.write("b", new Uint8Array(600_000).fill(2));
    const a = await blobs.open("a");
    const b = await blobs.open("b");
    assert.ok(a !== null && b !== null);
    await blobs.write("a", new Uint8Array(600_000).fill(9));
    await blobs.delete("b");
    assert.ok((await collect(a)).every((byte) => byte === 1));
    const read = await collect(b);
    assert.ok(read.length === 600_000 && read.every((byte) => byte === 2));
  });

  suiteTest("a reader can stop in the middle of a blob", async (blobs) => {
    await blobs.write("a", new Uint8Array(600_000).fill(1));
    const pieces = await blobs.open("a");
    assert.ok(pieces !== null);
    let count = 0;
    for await (const piece of pieces) {
      count += piece.length;
      break;
    }
    assert.ok(count > 0 && count < 600_000);
  });
}
