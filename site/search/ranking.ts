// Ranks pages for the search box. MiniSearch scores sections, but the words of a question are often spread over a page,
// and one page's sections would fill the list. So each page gets one result, which leads to its best section.
import MiniSearch, { type Options, type SearchResult } from "minisearch";
import { synonymsOf } from "./synonyms.ts";
import { termsOf } from "./terms.ts";

/** `topic` is a page's title with its description in the index, and `titles` are the headings above a section. */
const SCORING = { boost: { topic: 4, titles: 0.7 }, weights: { prefix: 0.2, fuzzy: 0.3 } };
const SYNONYM_WEIGHT = 0.45;
/** Each further section with a term counts this much of the one before, so that long pages do not win. */
const DECAY = 0.6;

interface Page {
  score: number;
  sections: Map<string, SearchResult>;
}

/** Pages that mention nearly everything come after the guide to a topic. */
function weightOf(url: string): number {
  if (/\/(?:DESIGN|CHANGELOG)\.html$/.test(url)) return 0.55;
  return /\/docs\/reference\/|\/(?:ARCHITECTURE|CONTRIBUTING|differences)\.html$/.test(url) ? 0.72 : 1;
}

const urlOf = (id: string): string => id.split("#")[0]!;

/** The sections that have a word, best first. The last word may be unfinished, and an unknown one may be misspelled. */
function sectionsWith(index: MiniSearch, term: string, isLast: boolean): SearchResult[] {
  const found = [
    ...index.search(term, { ...SCORING, prefix: isLast }),
    ...synonymsOf(term).flatMap((other) => index.search(other, { ...SCORING, boostTerm: () => SYNONYM_WEIGHT })),
  ];
  if (found.length === 0) return sectionsWithSimilar(index, term);
  return found.sort(byScore).filter((each) => each === found.find(({ id }) => id === each.id));
}

/** Tries other spellings, then shorter ones, since an unfinished "configurati" is longer than its stem. */
function sectionsWithSimilar(index: MiniSearch, term: string): SearchResult[] {
  let found = index.search(term, { ...SCORING, prefix: true, fuzzy: 0.2 });
  for (let length = term.length - 1; found.length === 0 && length >= 5; length--)
    found = index.search(term.slice(0, length), SCORING);
  return found;
}

function search(index: MiniSearch, query: string): SearchResult[] {
  const terms = termsOf(query);
  const pages = new Map<string, Page>();
  for (const term of new Set(terms)) {
    const found = sectionsWith(index, term, term === terms.at(-1));
    const rarity = Math.log(1 + index.documentCount / found.length) ** 0.3;
    for (const url of new Set(found.map(({ id }) => urlOf(id)))) {
      if (!pages.has(url)) pages.set(url, { score: 0, sections: new Map() });
      addTerm(
        pages.get(url)!,
        found.filter(({ id }) => urlOf(id) === url),
        rarity,
      );
    }
  }
  return [...pages]
    .map(([url, { score, sections }]) => {
      const ranked = [...sections.values()].sort(byScore);
      // The top of a page scores for its description, but a reader wants the heading that has the words.
      const shown = ranked.find((each) => 2 * termsInHeading(each) >= terms.length) ?? ranked[0]!;
      return { ...shown, score: (score + ranked[0]!.score) * weightOf(url) };
    })
    .sort(byScore);
}

/** Adds the sections that have one term. Square roots let several terms beat many mentions of one. */
function addTerm(page: Page, found: SearchResult[], rarity: number): void {
  page.score += rarity * Math.sqrt(found.reduce((sum, { score }, at) => sum + score * DECAY ** at, 0));
  for (const section of found) {
    const before = page.sections.get(section.id);
    page.sections.set(section.id, {
      ...section,
      score: (before?.score ?? 0) + rarity * Math.sqrt(section.score),
      match: { ...before?.match, ...section.match },
    });
  }
}

const termsInHeading = ({ match }: SearchResult): number =>
  Object.values(match).filter((fields) => fields.includes("title")).length;

const byScore = (a: SearchResult, b: SearchResult): number => b.score - a.score;

/** The part of MiniSearch that the search box uses. */
export default {
  loadJSON(json: string, { fields }: Options): { search(query: string): SearchResult[] } {
    const index = MiniSearch.loadJSON(json, { fields });
    return { search: (query) => search(index, query) };
  },
};
