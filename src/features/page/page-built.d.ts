// The type of page-built.js, which scripts/page.ts writes.

/** The page's two files, and a hash of both. */
export declare const built: { readonly hash: string; readonly script: string; readonly style: string };
