// How long a peer may be silent.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Link } from "../../../src/rpc/link/link.ts";

test("a server of another datacenter gets 1.5 s even on a link without delay, and 2 s before it is measured", () => {
  const limits = [{}, { datacenter: "dc2" }, { address: "https://dc2.example" }].map((peer) => {
    const link = new Link(() => 0, peer);
    const firstMs = link.silenceMs();
    link.measured(0);
    return [firstMs, link.silenceMs()];
  });
  assert.deepEqual(limits, [
    [1000, 1000],
    [2000, 1500],
    [2000, 1500],
  ]);
});
