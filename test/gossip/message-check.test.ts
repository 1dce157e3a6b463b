import assert from "node:assert/strict";
import { test } from "node:test";
import { isUpdate } from "../../src/gossip/message-check.ts";
import { GOSSIP_LIMITS } from "../../src/gossip/options.ts";
import type { Tags } from "../../src/gossip/types.ts";
import { tagsSize } from "../../src/gossip/update-size.ts";
import { recordOf } from "./transcript.ts";

const fits = (tags: Tags, tagBytes: number): boolean =>
  isUpdate({ type: "alive", incarnation: 1, member: { ...recordOf("a"), tags } }, { ...GOSSIP_LIMITS, tagBytes });

test("gossip: the limit on a member's tags is exact for characters of every width", () => {
  for (const character of ["a", "é", "€", "😀"]) {
    for (const tags of [{ [character]: "" }, { [character]: character.repeat(100), [character.repeat(2)]: "" }]) {
      assert.equal(fits(tags, tagsSize(tags)), true);
      assert.equal(fits(tags, tagsSize(tags) - 1), false);
    }
  }
});
