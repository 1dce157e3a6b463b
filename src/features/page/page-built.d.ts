// The type of page-built.js, which scripts/page.ts writes.

/** The page's files by name, and the three names that its document links to. A name holds a hash of the content. */
export declare const built: {
  readonly script: string;
  /** The script that the first one fetches on demand. */
  readonly later: string;
  readonly style: string;
  readonly files: Readonly<Record<string, string>>;
};
