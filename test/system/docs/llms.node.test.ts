import assert from "node:assert/strict";
import { test } from "node:test";
import { llmsText } from "../../../scripts/manual/llms.ts";
import { captures, pages, read } from "./files.ts";

test("llms.txt is up to date", () => assert.equal(read("llms.txt"), llmsText(), "run npm run generate"));

test("llms.txt lists every page of the manual once", () => {
  assert.deepEqual(
    captures(llmsText(), /^- \[.+?\]\((docs\/.+?)\)/gm).sort(),
    pages.filter((page) => /^docs\/(?!README)/.test(page)).sort(),
  );
});

test("llms.txt has each page under the heading that lists it, with what the index says about it", () => {
  const files = {
    "README.md": "# Name\n\n**Short.** It is\n[small](docs/a.md).\n\nMore.",
    "docs/README.md": `# Index\n\nRead [this](a.md).\n
## One\n\n- [Apples](a.md): red, and green, with [a part](../B.md#part)\n
## Two\n\n- [Bees](../B.md) for honey, and\n  [cats](c.md)\n`,
    "docs/a.md": "# Apples",
    "B.md": "# `bee`",
    "docs/c.md": "# Cats",
  };
  assert.deepEqual(llmsText("/x/", (path) => files[path]).split("\n\n"), [
    "# Name",
    "> Short. It is small.",
    "The [README](/x/README.md) has the quick start and the main limits.",
    "## One",
    "- [Apples](/x/docs/a.md): red, and green, with a part",
    "## Two",
    "- [bee](/x/B.md): Bees for honey\n- [Cats](/x/docs/c.md)\n",
  ]);
});
