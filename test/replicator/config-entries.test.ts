// The writes with which a secondary copies the primary's configuration entries, and their size limits.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type EntriesBatch, entriesBatch } from "../../src/replicator/config-entries.ts";
import type { ConfigEntry } from "../../src/types/records.ts";

const entry = (Name: string, Protocol = "http", index = 5): ConfigEntry => ({
  Kind: "service-defaults",
  Name,
  Protocol,
  CreateIndex: index,
  ModifyIndex: index,
});

const said = (batch: EntriesBatch | null): string[] =>
  (batch?.commands ?? []).map((command) =>
    command.type === "config.set"
      ? `set ${command.entry.Name} ${String(command.entry["Protocol"])}`
      : `delete ${command.name}`,
  );

const TABLE: readonly (readonly [string, ConfigEntry[], ConfigEntry[], string[]])[] = [
  ["two empty sides need no change", [], [], []],
  ["equal entries at different indexes need no change", [entry("a", "http", 9)], [entry("a")], []],
  ["an entry that only the primary has is set", [entry("a"), entry("b")], [entry("a")], ["set b http"]],
  ["an entry that only the secondary has is deleted", [entry("a")], [entry("a"), entry("b")], ["delete b"]],
  ["an entry with different content is set", [entry("a", "grpc")], [entry("a")], ["set a grpc"]],
  ["a name in another case is the same entry", [entry("A", "grpc")], [entry("a")], ["set A grpc"]],
  ["case matters for non-ASCII letters, as in the store", [entry("Ä"), entry("ä")], [entry("Ä"), entry("ä")], []],
  ["sets come before deletions", [entry("z")], [entry("a")], ["set z http", "delete a"]],
];

for (const [title, remote, local, expected] of TABLE)
  test(`config entry replication: ${title}`, () => assert.deepEqual(said(entriesBatch(remote, local)), expected));

test("config entry replication reports the content of a local entry that it overwrites", () => {
  const batch = entriesBatch([entry("a", "grpc")], [entry("a"), entry("b")]);
  assert.deepEqual(
    batch?.replaced.map(({ Name, Protocol }) => [Name, Protocol]),
    [
      ["a", "http"],
      ["b", "http"],
    ],
  );
});

test("config entry replication splits the whole diff into batches of limited count and size", () => {
  const remote = Array.from({ length: 150 }, (_, i) => entry(`n${i}`));
  let local: ConfigEntry[] = [entry("gone")];
  const sizes: number[] = [];
  for (let batch = entriesBatch(remote, local); batch !== null; batch = entriesBatch(remote, local)) {
    sizes.push(batch.commands.length);
    for (const command of batch.commands)
      if (command.type === "config.delete") local = local.filter(({ Name }) => Name !== command.name);
      else local.push({ ...command.entry, CreateIndex: 1, ModifyIndex: 1 } as ConfigEntry);
  }
  assert.deepEqual(sizes, [64, 64, 23]);
  const large = [entry("a", "x".repeat(200_000)), entry("b", "x".repeat(200_000))];
  assert.equal(entriesBatch(large, [])?.commands.length, 1);
  assert.equal(entriesBatch([entry("a", "x".repeat(900_000))], [])?.commands.length, 1);
});
