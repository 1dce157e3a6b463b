import assert from "node:assert/strict";
import { test } from "node:test";
import { failoverOrder, hasFailover } from "../../src/endpoint/prepared-query-failover-order.ts";
import type { PreparedQuery } from "../../src/types/records.ts";

type Rule = PreparedQuery["Service"]["Failover"];

const KNOWN = ["dc1", "dc2", "dc3", "dc4"];
const rule = (parts: Partial<Rule>): Rule => ({ NearestN: 0, Datacenters: null, Targets: null, ...parts });

const orders: readonly [string, Partial<Rule>, readonly string[]][] = [
  ["no failover", {}, []],
  ["the nearest two, excluding the local datacenter", { NearestN: 2 }, ["dc2", "dc3"]],
  ["NearestN larger than the number of datacenters", { NearestN: 9 }, ["dc2", "dc3", "dc4"]],
  ["named datacenters, in the order of the list", { Datacenters: ["dc4", "dc2"] }, ["dc4", "dc2"]],
  [
    "the nearest first, then the remaining named datacenters",
    { NearestN: 1, Datacenters: ["dc2", "dc4"] },
    ["dc2", "dc4"],
  ],
  ["unknown and local datacenters are skipped", { Datacenters: ["dc9", "dc1", "dc3"] }, ["dc3"]],
  [
    "targets are used, except peers",
    {
      Targets: [
        { Peer: "p", Datacenter: "dc2" },
        { Peer: "", Datacenter: "dc3" },
        { Peer: "p", Datacenter: "" },
        { Peer: "", Datacenter: "dc2" },
      ],
    },
    ["dc3", "dc2"],
  ],
];

for (const [name, parts, expected] of orders) {
  test(`a prepared query tries its failover datacenters in the right order (${name})`, () => {
    assert.deepEqual(failoverOrder(rule(parts), "dc1", KNOWN), expected);
    assert.equal(hasFailover(rule(parts)), Object.keys(parts).length > 0);
  });
}
