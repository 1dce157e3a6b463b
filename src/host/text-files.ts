// Files that an operator writes with an editor, such as `raft/peers.json`. An editor may save UTF-16 or add a byte
// order mark, so they are converted to plain UTF-8 before the server reads them.
import { fileText } from "../config/file-text.ts";
import type { Blobs } from "../platform.ts";
import { OperationalError } from "../types/error.ts";
import { utf8 } from "../util/bytes.ts";

/** The folder in which those files are. */
export type TextFiles = Pick<Blobs, "read" | "write" | "delete">;

/** Wraps the files next to the Raft log. A read throws OperationalError if the file cannot be decoded. */
export function textFiles(files: TextFiles): TextFiles {
  return {
    async read(name) {
      const bytes = await files.read(name);
      try {
        return bytes && utf8(fileText(bytes));
      } catch (error) {
        throw new OperationalError("invalid-request", `raft/${name}: ${(error as Error).message}`, { cause: error });
      }
    },
    write: files.write.bind(files),
    delete: files.delete.bind(files),
  };
}
