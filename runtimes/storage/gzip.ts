// Compresses the objects of an archive. Compression streams exist in every runtime.
import { gunzipWhole, gzipWhole } from "../../src/host/gzip-whole.ts";
import type { ArchiveAccess } from "../../src/types/object-storage.ts";

/** The `gzip` of an `ArchiveAccess`. */
export const gzip: NonNullable<ArchiveAccess["gzip"]> = { compress: gzipWhole, decompress: gunzipWhole };
