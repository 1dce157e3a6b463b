// Asks every route that reads, against a store that is large beside a turn, and counts what one turn of the event loop
// handles. A new route is included by itself.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { HEADERS, populate, SETTINGS } from "../../scripts/reference/sample-requests.ts";
import { BPlusTree } from "../../src/state/storage/bplus-tree.ts";
import { startTestAgent } from "../support/agent.ts";
import { askInTurns, everyRead, fill } from "../support/every-read.ts";

const TURN_ROWS = 64;
/** Rows of each kind. */
const ROWS = 1500;
/** One row of an answer may join several of the store. Both limits are far below what the whole store takes. */
const ROWS_A_TURN_MAX = 8 * TURN_ROWS;
const CHARS_A_TURN_MAX = 1024 * TURN_ROWS;

/** These work in slices of a fixed size that is larger than this test's turns. */
const IN_OWN_SLICES = ["/v1/snapshot", "/v1/openapi.json"];

const used = { rows: 0, chars: 0 };

function count(t) {
  const view = Object.getPrototypeOf(BPlusTree.prototype);
  const wrap = (object, name, make) => {
    const original = object[name];
    object[name] = make(original);
    t.after(() => void (object[name] = original));
  };
  for (const name of ["visit", "visitKeys"])
    wrap(
      view,
      name,
      (visit) =>
        function (from, to, each) {
          visit.call(this, from, to, (...row) => ((used.rows += 1), each(...row)));
        },
    );
  wrap(
    Object.getPrototypeOf(new BPlusTree().scan()),
    "next",
    (next) =>
      function () {
        used.rows += 1;
        return next.call(this);
      },
  );
  wrap(JSON, "stringify", (stringify) => (...given) => {
    const text = stringify(...given);
    used.chars += text?.length ?? 0;
    return text;
  });
}

/** The most that one turn handled until the reply had ended, or until a stream had sent its state. */
async function busiestTurn(agent, sample, headers) {
  const most = { rows: 0, chars: 0 };
  const endTurn = () => {
    for (const unit of ["rows", "chars"]) [most[unit], used[unit]] = [Math.max(most[unit], used[unit]), 0];
  };
  Object.assign(used, most);
  await askInTurns(agent, sample, headers, { turn: endTurn });
  endTurn();
  return most;
}

test("no read of a large store blocks the event loop for long, with or without permissions", async (t) => {
  const agent = await startTestAgent({ settings: SETTINGS, platform: { turnRows: TURN_ROWS } });
  t.after(() => agent.stop());
  const fixtures = await populate(agent);
  await fill(agent, ROWS);
  count(t);
  const over = new Set();
  for (const sample of everyRead(agent, fixtures))
    for (const headers of [{}, HEADERS]) {
      const { rows, chars } = await busiestTurn(agent, sample, headers);
      if (rows > ROWS_A_TURN_MAX || chars > CHARS_A_TURN_MAX) over.add(sample.target);
    }
  assert.ok(over.has("/v1/openapi.json"), "the test counts what a turn handles");
  assert.deepEqual(
    [...over].filter((target) => !IN_OWN_SLICES.includes(target)),
    [],
  );
});
