// Generates llms.txt, the manual's index for language models, in the form that https://llmstxt.org describes.
// `npm run generate` writes the one in the repository and the package, and site/build.ts writes the site's.
import { writeFileSync } from "node:fs";
import { type Entry, plainText, type Read, readContents, readFile, titleOf } from "./contents.ts";

/** @param prefix the site's address, or "" for links that are relative to the file */
export function llmsText(prefix = "", read: Read = readFile): string {
  const readme = read("README.md");
  const lineOf = ({ path, title, description }: Entry): string => {
    const notes = description.startsWith(`${title}: `) ? description.slice(title.length + 2) : description;
    return `- [${title}](${prefix}${path})${title.toLowerCase().includes(notes.toLowerCase()) ? "" : `: ${notes}`}`;
  };
  const blocks = [
    `# ${titleOf(readme)}`,
    `> ${plainText(readme.split("\n\n")[1]!)}`,
    `The [README](${prefix}README.md) has the quick start and the main limits.`,
    ...readContents(read).flatMap(({ title, entries }) => [`## ${title}`, entries.map(lineOf).join("\n")]),
  ];
  return `${blocks.join("\n\n")}\n`;
}

if (import.meta.main) writeFileSync(new URL("../../llms.txt", import.meta.url), llmsText());
