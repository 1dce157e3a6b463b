// The characters that an agent refuses in the path of a URL, as Go's unicode.IsPrint does.

/** The place of the first one, or -1. */
export const firstUnprintable = (text: string): number => text.search(/(?! )[\p{C}\p{Z}]/u);
