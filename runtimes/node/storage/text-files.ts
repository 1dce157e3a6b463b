// Files that an operator writes with an editor, such as `raft/peers.json`. The core gets them as UTF-8.
import { fileText } from "../../../src/config/file-text.ts";
import type { Blobs } from "../../../src/platform.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { utf8 } from "../../../src/util/bytes.ts";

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
