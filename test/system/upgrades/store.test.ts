// A log replays under the rules of the release that wrote it. In each format, this version and 0.8.0 apply alike.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { brotliDecompressSync } from "node:zlib";
import { decode, encode } from "../../../src/codec/value.ts";
import { checkCommand } from "../../../src/state/commands/form.ts";
import type { Command } from "../../../src/state/command.ts";
import { StateStore } from "../../../src/state/store.ts";
import { Random } from "../../../src/util/random.ts";
import { Generator } from "../../state/generator.ts";
import { loadRelease } from "./released.ts";

const SEEDS = 6;
const COMMANDS = 400;

/** Random commands from index 2, as the store of 0.1.0 applied them. Bytes are in hex. */
interface RecordedLog {
  readonly entries: [command: string, result: string, hash: string][];
  readonly snapshot: string[];
  readonly mark: string;
}

const hex = (value: unknown): string => Buffer.from(encode(value)).toString("hex");
const decoded = (text: string): unknown => decode(Uint8Array.from(Buffer.from(text, "hex")));

test("recorded commands give the same results, state and snapshot as in version 0.1.0", () => {
  const file = brotliDecompressSync(readFileSync(new URL("0.1.0.logs.json.br", import.meta.url)));
  for (const [log, { entries, snapshot, mark }] of (JSON.parse(file.toString()) as RecordedLog[]).entries()) {
    const store = new StateStore();
    for (const [at, [bytes, result, hash]] of entries.entries()) {
      // Version 0.1.0 ignored the fields for the journal.
      const command = { ...(decoded(bytes) as Command), atMs: undefined, by: undefined };
      assert.deepEqual([hex(store.apply(at + 2, command).result), store.hash()], [result, hash], `log ${log}, ${at}`);
    }
    assert.deepEqual([...store.snapshot().records()].map(hex), snapshot);
    assert.equal(hex(store.mark()), mark);
    assert.equal(StateStore.restore(snapshot.map(decoded) as never[]).hash(), store.hash());
  }
});

for (const formatVersion of [1, 5, 6])
  test(`in format ${formatVersion}, random commands give the same results, state and snapshot as in 0.8.0`, async () => {
    const released = await loadRelease();
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const random = new Random(seed);
      const own = new StateStore();
      const theirs = new released.StateStore();
      const generator = new Generator((n) => random.below(n), own);
      for (let index = 2; index < COMMANDS; index += 1) {
        const stamp = { atMs: index, by: ["accessor", "address", "agent"] as const };
        const action = index === 2 ? { type: "level.set", level: formatVersion } : generator.command();
        const command = { ...action, ...stamp, once: [`sender ${random.below(3)}`, index, 0] } as Command;
        checkCommand(command, own.formatVersion);
        const bytes = encode(command);
        const where = `seed ${seed}, entry ${index}, ${command.type}`;
        assert.deepEqual(bytes, released.encode(command), where);
        const { result } = own.apply(index, decode(bytes) as Command);
        const other = theirs.apply(index, released.decode(bytes) as Command);
        assert.deepEqual(encode(result), released.encode(other.result), where);
        assert.equal(own.hash(), theirs.hash(), where);
      }
      const records = [...own.snapshot().records()].map((record) => encode(record));
      assert.deepEqual(
        records,
        [...theirs.snapshot().records()].map((record) => released.encode(record)),
        `seed ${seed}: the snapshot`,
      );
      assert.deepEqual(
        encode(own.mark()),
        released.encode(theirs.mark()),
        `seed ${seed}: what stands beside the tables`,
      );
      const restored = released.StateStore.restore(records.map((record) => released.decode(record) as never));
      assert.equal(restored.hash(), own.hash());
    }
  });
