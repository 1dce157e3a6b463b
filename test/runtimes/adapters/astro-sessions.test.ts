import assert from "node:assert/strict";
import { test } from "node:test";
import astroSessions from "../../../runtimes/adapters/astro-sessions.ts";
import { datacenter } from "./fixture.ts";

/** The SHA-256 of "abc", from FIPS 180. */
const ABC = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

test("a session is stored under the hash of its cookie, and expires without any option", async () => {
  await using dc = await datacenter();
  for (const [options, key, leftMs] of [
    [{}, `auth/astro/${ABC}`, 30 * 86_400_000],
    [{ base: "shop", ttl: 60 }, `shop/${ABC}`, 60_000],
  ] as const) {
    const driver = astroSessions({ ...options, fetch: dc.fetch });
    await driver.setItem("abc", "data");
    assert.deepEqual([await dc.allKeys(), await dc.leftMs(key), await driver.getItem("abc")], [[key], leftMs, "data"]);
    await driver.removeItem("abc");
    assert.deepEqual([await dc.allKeys(), await driver.getItem("abc")], [[], null]);
  }
});
