// The replicated key prefixes: the source in the first datacenter, its copy in the others, and a prefix that all write.
export const COPIED = "copied/";
export const COPY = "copy/";
export const SHARED = "shared/";
