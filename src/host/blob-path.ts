// Where a blob is stored.
import type { Blobs } from "../platform.ts";

/** The path at which an operator finds the blob, or its name if it is not a file. */
export const blobPath = (blobs: Blobs, name: string): string => blobs.pathOf?.(name) ?? name;
