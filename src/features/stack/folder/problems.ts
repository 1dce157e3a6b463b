// Collects what is wrong with a folder, so that one run shows all of it.
import { eitherOf, nearest } from "../../../util/did-you-mean.ts";
import { foldSnake } from "../../../util/decode-json.ts";
import { quote } from "../../../util/quote.ts";
import type { FilePlace, FileProblem } from "../types.ts";

/** Further problems are only counted. */
export const PROBLEMS_MAX = 1000;
/** A longer word is no typo, and would be slow to compare. */
const TYPO_CHARS_MAX = 100;

const WARNINGS_MAX = 50;

/** Replaces a message about a file that a link leads to, outside the folder. The message could quote a secret. */
export const NOT_SHOWN =
  "this is not valid. To see why, copy the file into the folder: a link's target is never quoted";

/** The problems and warnings of one folder. */
export class Problems {
  readonly #listed: FileProblem[] = [];
  readonly #warnings = new Map<string, FileProblem>();
  /** The paths of the files that a link leads to, outside the folder. */
  readonly outside: Set<string> = new Set();
  /** It includes those that are not listed. */
  count = 0;

  add({ path, line }: FilePlace, message: string): void {
    if (++this.count > PROBLEMS_MAX) return;
    this.#listed.push({ path, line, message: this.outside.has(path) ? NOT_SHOWN : message });
  }

  /** Notes what a server accepts, though it is unlikely to be meant. */
  warn({ path, line }: FilePlace, message: string): void {
    const hidden = "a part of this has no effect, or is not kept secret. To see which, copy the file into the folder";
    const warning = { path, line, message: this.outside.has(path) ? hidden : message };
    if (this.#warnings.size < WARNINGS_MAX) this.#warnings.set(JSON.stringify(warning), warning);
  }

  /** The first ones, in the order of reading. */
  get warnings(): FileProblem[] {
    return [...this.#warnings.values()];
  }

  /** By path and line. */
  list(dir: string): FileProblem[] {
    const sorted = this.#listed.toSorted((a, b) => (a.path === b.path ? a.line - b.line : a.path < b.path ? -1 : 1));
    const more = this.count - sorted.length;
    return more > 0 ? [...sorted, { path: dir, line: 0, message: `${more} more problems are not listed` }] : sorted;
  }
}

/** A place as editors take it. */
export const shownPlace = ({ path, line }: FilePlace): string => (line > 0 ? `${path}:${line}` : path);

/** Suggests the names that are close to `word`, or else lists all. */
export function expectedNames(word: string, names: readonly string[]): string {
  const folded = new Map(names.map((name) => [foldSnake(name), name]));
  const meant = word.length > TYPO_CHARS_MAX ? [] : nearest(foldSnake(word), folded.keys());
  if (meant.length === 0) return `expected ${eitherOf(names)}`;
  return `did you mean ${eitherOf(meant.map((name) => quote(folded.get(name)!)))}?`;
}
