// Reads the manual's index, from which llms.txt, the site's sidebar and part of its search are generated.
import { readFileSync } from "node:fs";
import { posix } from "node:path";

/** A page that the index links to. */
export interface Entry {
  /** From the top of the repository. */
  path: string;
  title: string;
  /** What the index says where it lists the page, as plain text. */
  description: string;
}

/** A heading of the index, and its pages. */
export interface Section {
  title: string;
  entries: Entry[];
}

/** Returns a file's text by its path from the top of the repository. */
export type Read = (path: string) => string;

const LINK = /\[[^\]]+\]\((?!\w+:)([^)#]+\.md)(#[^)]*)?\)/g;
/** One line may list several pages: "[A](a.md) for this, and [B](b.md) for that". */
const BETWEEN_PAGES = /(?:,? (?:and|or)|[,.;]) (?=(?:\w+ )?\[[^\]]+\]\([^)#]+\))/;

/** Reads from the working tree. */
export const readFile: Read = (path) =>
  readFileSync(new URL(`../../${path}`, import.meta.url), "utf8").replaceAll("\r\n", "\n");

/** Removes links, bold type, backticks and line breaks. */
export const plainText = (markdown: string): string =>
  markdown
    .replaceAll(/\[([^\]]+)\]\([^)]*\)/g, "$1")
    .replaceAll(/\*\*|`/g, "")
    .replaceAll(/\s+/g, " ")
    .trim();

/** A page's first heading. */
export const titleOf = (markdown: string): string => plainText(/^# (.+)/m.exec(markdown)?.[1] ?? "");

/** The index's sections. Each page is in one of them. */
export function readContents(read: Read = readFile): Section[] {
  const parts = read("docs/README.md").split(/^## /m);
  const mentions = parts.flatMap((part, section) =>
    clausesOf(part).flatMap((clause) =>
      [...clause.matchAll(LINK)].map(([, target, anchor], at) => ({
        section,
        path: posix.join("docs", target!),
        description: at === 0 && section > 0 ? plainText(clause) : "",
        // A page belongs where it is listed, rather than in the introduction or where a link to a part of it stands.
        rank: (anchor === undefined ? 0 : 2) + (section === 0 ? 1 : 0),
      })),
    ),
  );
  const ranked = mentions.toSorted((a, b) => a.rank - b.rank);
  const listed = mentions.filter((each) => each === ranked.find(({ path }) => path === each.path));
  const describe = (path: string): string =>
    ranked
      .filter((each) => each.path === path && each.description !== "")
      .map((each) => each.description)
      .join("; ");
  return parts
    .map((part, at) => ({
      title: at === 0 ? "Getting started" : plainText(part.split("\n")[0]!),
      entries: listed
        .filter(({ section }) => section === at)
        .map(({ path }) => ({ path, title: titleOf(read(path)), description: describe(path) })),
    }))
    .filter(({ entries }) => entries.length > 0);
}

function clausesOf(markdown: string): string[] {
  return markdown.split(/\n+ *- |\n\n/).flatMap((item) => item.replaceAll(/\s+/g, " ").split(BETWEEN_PAGES));
}
