// `npm run generate`: writes docs/reference from the product's own tables. test/system/docs fails if a page is out of date.
import { writeFileSync } from "node:fs";
import { referencePages } from "./reference/pages.ts";

for (const [path, render] of Object.entries(referencePages))
  writeFileSync(new URL(`../${path}`, import.meta.url), await render());
