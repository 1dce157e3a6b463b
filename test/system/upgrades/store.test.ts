// Level 1 is what version 0.1.0 does: the same commands give the same state in both, and each reads what the other writes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, encode } from "../../../src/codec/value.ts";
import { checkCommand } from "../../../src/state/commands/form.ts";
import type { Command } from "../../../src/state/command.ts";
import { StateStore } from "../../../src/state/store.ts";
import { Random } from "../../../src/util/random.ts";
import { Generator } from "../../state/generator.ts";
import { loadRelease } from "./released.ts";

const SEEDS = 12;
const COMMANDS = 400;

test("random commands give the same results, state and snapshot as in version 0.1.0", async () => {
  const released = await loadRelease("0.1.0");
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const random = new Random(seed);
    let own = new StateStore();
    let theirs = new released.StateStore();
    const generator = new Generator((n) => random.below(n), own);
    for (let index = 2; index < COMMANDS; index += 1) {
      // Version 0.1.0 must ignore the fields for the journal.
      const stamp = { atMs: index, by: ["accessor", "address", "agent"] as const };
      const action =
        index % 50 === 0 ? { type: "txn", operations: [], forget: { key: "", recurse: true } } : generator.command();
      const command = { ...action, ...stamp, once: [`sender ${random.below(3)}`, index, 0] } as Command;
      checkCommand(command, own.level);
      const bytes = encode(command);
      const where = `seed ${seed}, entry ${index}, ${command.type}`;
      assert.deepEqual(bytes, released.encode(command), where);
      const { result } = own.apply(index, { ...(decode(bytes) as Command), atMs: undefined, by: undefined });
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
    assert.deepEqual(encode(own.mark()), released.encode(theirs.mark()), `seed ${seed}: what stands beside the tables`);
    // Each version continues from the other's snapshot.
    theirs = released.StateStore.restore(records.map((record) => released.decode(record) as never));
    own = StateStore.restore(records.map((record) => decode(record) as never));
    assert.equal(own.hash(), theirs.hash());
  }
});
