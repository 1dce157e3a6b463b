// Each planted bug still applies to the source. This is cheap, so it runs long before the hunts in bugs.slow.ts.
// Runner: first
import assert from "node:assert/strict";
import { stripTypeScriptTypes } from "node:module";
import { test } from "node:test";
import { mutated } from "./plant.ts";
import { BUGS } from "./table.ts";

test("the simulator has at least thirty planted bugs, with unique names", () => {
  assert.ok(BUGS.length >= 30, `${BUGS.length}`);
  assert.equal(new Set(BUGS.map(({ name }) => name)).size, BUGS.length);
});

test("each planted bug matches the source exactly once, and the result parses", () => {
  for (const bug of BUGS) {
    // Throws with the bug's name if its search text no longer matches the source.
    const texts = mutated(bug);
    assert.ok(texts.size > 0, bug.name);
    for (const [file, text] of texts) assert.doesNotThrow(() => stripTypeScriptTypes(text), `${bug.name}: ${file}`);
  }
});
