// `kv_replication`: what it means, and what is refused.
import assert from "node:assert/strict";
import { test } from "node:test";
import { kvReplicationOf } from "../../src/config/kv-replication.ts";
import type { KVRuleInput } from "../../src/types/records.ts";
import { built } from "./build.ts";

type Block = Record<string, unknown>;

const of = (...blocks: Block[]): { rules: KVRuleInput[]; errors: string[] } => {
  const errors: string[] = [];
  return { rules: kvReplicationOf(blocks as never, "dc1", errors), errors };
};

test("kv_replication: rules are read from a file, with defaults for omitted fields", () => {
  const hcl = `
    data_dir = "d"
    kv_replication = [
      { from = "DC2", prefix = "shared/" },
      { from = "dc3", prefix = "x/", to_prefix = "from-dc3/x/", overwrite = true },
      { from = "dc2", prefix = "both/", mode = "two-way", conflict = "newest" },
    ]`;
  assert.deepEqual(built({ hcl }).kvReplication, [
    { From: "dc2", Prefix: "shared/", ToPrefix: "shared/", Mode: "one-way" },
    { From: "dc3", Prefix: "x/", ToPrefix: "from-dc3/x/", Mode: "one-way", Overwrite: true },
    { From: "dc2", Prefix: "both/", ToPrefix: "both/", Mode: "two-way" },
  ]);
});

test("kv_replication: several datacenters may write one prefix", () => {
  const block = (from: string): Block => ({ from, prefix: "a/", mode: "two-way" });
  const { rules, errors } = of(block("dc2"), block("dc3"));
  assert.deepEqual([rules.length, errors], [2, []]);
});

const FAULTS: readonly (readonly [string, Block[], string])[] = [
  ["no datacenter", [{ prefix: "a/" }], "from must name a datacenter"],
  ["the local datacenter as the source", [{ from: "DC1", prefix: "a/" }], 'from is this datacenter itself, "dc1"'],
  ["overwrite as a word", [{ from: "dc2", prefix: "a/", overwrite: "no" }], "overwrite must be true or false"],
  ["overwrite in two-way mode", [{ from: "dc2", prefix: "a/", mode: "two-way", overwrite: true }], "overwrite has no"],
  ["no prefix", [{ from: "dc2" }], "prefix must not be empty"],
  ["a leading slash", [{ from: "dc2", prefix: "/a" }], "keys must not begin with a slash"],
  ["an unknown mode", [{ from: "dc2", prefix: "a/", mode: "both" }], 'mode must be "one-way" or "two-way", not "both"'],
  ["an unknown key", [{ from: "dc2", prefix: "a/", to: "b/" }], 'invalid config key "to"'],
  ["a prefix that is not a string", [{ from: "dc2", prefix: 1 }], "prefix must be a string"],
  [
    "two-way mode with another to_prefix",
    [{ from: "dc2", prefix: "a/", to_prefix: "b/", mode: "two-way" }],
    "to_prefix must equal prefix",
  ],
  [
    "a conflict rule in one-way mode",
    [{ from: "dc2", prefix: "a/", conflict: "newest" }],
    "conflict has no meaning in one-way mode",
  ],
  [
    "an unknown conflict rule",
    [{ from: "dc2", prefix: "a/", mode: "two-way", conflict: "mine" }],
    'conflict must be "newest", not "mine"',
  ],
  [
    "nested one-way prefixes",
    [
      { from: "dc2", prefix: "a/" },
      { from: "dc3", prefix: "a/b/" },
    ],
    'kv_replication[1]: "a/b/" overlaps with "a/" from dc2',
  ],
  [
    "a one-way target that overlaps a two-way prefix",
    [
      { from: "dc2", prefix: "a/", mode: "two-way" },
      { from: "dc3", prefix: "x/", to_prefix: "a/" },
    ],
    '"a/" overlaps with "a/" from dc2',
  ],
  [
    "a duplicate rule",
    [
      { from: "dc2", prefix: "a/", mode: "two-way" },
      { from: "dc2", prefix: "a/", mode: "two-way" },
    ],
    "overlaps",
  ],
];

for (const [title, blocks, message] of FAULTS)
  test(`kv_replication is refused: ${title}`, () => {
    const { errors } = of(...blocks);
    assert.equal(errors.length, 1, errors.join("\n"));
    assert.ok(errors[0]?.includes(message), errors[0]);
  });
