// Adds the manual's pages and headings to those that later versions must keep. Run it before a release:
//
//   node test/system/docs/record-links.ts
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { anchorsOf, pages, RELEASED_LINKS, releasedLinks, root } from "./files.ts";

const links = new Map(releasedLinks());
for (const page of pages.filter((path) => /^(?:docs\/|README|SECURITY)/.test(path))) {
  // The reference's headings follow the source, and nobody needs an anchor for a page's title.
  const anchors = page.startsWith("docs/reference/") ? [] : anchorsOf(page).slice(1);
  links.set(page, [...new Set([...(links.get(page) ?? []), ...anchors])]);
}
const lines = [...links].map(([page, anchors]) => `${[page, ...anchors].join(" #")}\n`);
writeFileSync(join(root, RELEASED_LINKS), lines.sort().join(""));
