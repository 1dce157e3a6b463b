// Recognizes a file from `kv export`, which people expect a folder to take.
import { textOfFile } from "./file-values.ts";
import type { FoundFile } from "./walk.ts";

const START = /^\s*\[\s*\{\s*"key"\s*:\s*"(?:[^"\\]|\\.)*"\s*,\s*"(?:flags|value)"\s*:/;
const START_CHARS = 4096;

/** What to do with such a file. */
export const EXPORT_ADVICE: string =
  'a folder cannot hold a file from "kv export". Move it out, load it into any agent with "proconsul kv import @FILE", ' +
  'and run "proconsul dump NEW_FOLDER". Then copy keys/ and keys.hcl from there';

/** True for such a file. */
export function isKvExport(file: FoundFile | null): boolean {
  try {
    return file !== null && START.test(textOfFile(file.bytes).slice(0, START_CHARS));
  } catch {
    return false;
  }
}
