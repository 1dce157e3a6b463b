// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../src/util/random.ts";
import { build } from "../../config/build.ts";
import { hclDocument, jsonDocument } from "./documents.ts";

for (const [format, document] of [
  ["json", jsonDocument],
  ["hcl", hclDocument],
] as const)
  test(`any ${format} file is either accepted or refused with a reason`, () => {
    const random = new Random(1);
    const counts = { taken: 0, refused: 0 };
    for (let i = 0; i < 3000; i += 1) {
      const text = document(random);
      const result = build({ sources: [{ name: "a", format, text }], flags: ["-data-dir=/unused"] });
      if (!("errors" in result)) counts.taken += 1;
      else {
        counts.refused += 1;
        assert.ok(
          result.errors.every((error) => error !== "" && !/undefined|\[object/.test(error)),
          `${text}\n${result.errors.join("\n")}`,
        );
      }
    }
    assert.ok(counts.taken > 100 && counts.refused > 100);
  });
