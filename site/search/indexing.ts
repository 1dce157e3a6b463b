// Decides what the search index holds. VitePress adds one record for each section of a page.
import type { DefaultTheme } from "vitepress";
import { readContents } from "../../scripts/manual/contents.ts";
import { findSources, pageOf } from "../sources.ts";
import { termsOf } from "./terms.ts";

// The index mentions every topic, so its words count for the pages that they describe instead.
const searched = new Set(
  findSources()
    .filter((path) => path.endsWith(".md") && path !== "docs/README.md")
    .map(pageOf),
);
const entries = readContents().flatMap((section) => section.entries);

/** The options of VitePress's local search. */
export const indexing: DefaultTheme.LocalSearchOptions = {
  _render(source, env, md) {
    if (!searched.has(env.relativePath)) return "";
    const description = entries.find(({ path }) => pageOf(path) === env.relativePath)?.description ?? "";
    // Records have no place for a description, so it stands before the first section's text, up to a form feed.
    return md
      .render(source, env)
      .replace("</h1>", () => `</h1>${md.utils.escapeHtml(description)}\f`)
      .replaceAll("<br>", " ");
  },
  miniSearch: {
    options: {
      // @ts-expect-error VitePress passes every option on to MiniSearch, but its type names only three.
      fields: ["title", "titles", "text", "topic"],
      extractField(record, field) {
        if (field !== "topic") return record[field];
        return record.text.includes("\f") ? `${record.title} ${record.text.split("\f")[0]}` : undefined;
      },
      tokenize: termsOf,
    },
  },
};
