// Turns text into search terms, in the same way for pages and for questions.
import { stemmer } from "stemmer";

const STOP_WORDS = new Set(
  `a about am an and any anything are as at be been being but by can could d did didn do does doesn doing don for from
  get gets getting got had happen happens has have how i if in instead into is isn it its just ll m make me my need
  of on or our please possible re s should so some someone something t than that the their them then there these they
  this those to us use using ve via want was way we were what when where whether which while why will with won would
  you your`.split(/\s+/),
);
const NOT_PLURALS = new Set(["https", "windows", "dns", "tls", "aws", "nfs", "xds", "cas", "cors", "k8s"]);

/** Splits text into words. An identifier such as `max_format_version` counts both whole and in parts. */
function wordsOf(text: string): string[] {
  const words = text.replaceAll(/&#?\w+;/g, " ").match(/[\p{L}\d]+(?:[_.-][\p{L}\d]+)*/gu) ?? [];
  return words.flatMap((word) => {
    const parts = word.split(/[_.-]|(?<=[a-z]{2})(?=[A-Z])/);
    if (parts.length === 1) return parts;
    return [...new Set([word, ...word.split("."), ...parts])].map((each) => each.replaceAll(/[_.-]/g, ""));
  });
}

/** The stems of a text's words, without those that say nothing about its topic. */
export function termsOf(text: string): string[] {
  return wordsOf(text)
    .map((word) => word.toLowerCase())
    .filter((word) => !STOP_WORDS.has(word))
    .map((word) => (NOT_PLURALS.has(word) ? word : stemmer(word)));
}
