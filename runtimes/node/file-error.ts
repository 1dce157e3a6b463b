// Readable messages for file system errors.
import { existsSync } from "node:fs";
import { withoutOwnSecret, withoutSecret } from "../../src/util/shown-path.ts";

const REASONS: Readonly<Record<string, string>> = {
  ENOENT: "no such file or directory",
  EACCES: "permission denied",
  EISDIR: "is a directory",
  ENAMETOOLONG: "file name too long",
};

/**
 * Returns the error with a readable message, such as `open x: no such file or directory`. Somebody may have pasted a
 * token or a key in place of a file name, and that must not reach a log. So a path that looks like a secret is hidden,
 * unless such a file exists.
 * @param holdsSecret true for a file with a token or a key. Then a word that looks like a password is hidden too.
 */
export function readableError(path: string, error: unknown, holdsSecret: boolean = false): Error {
  const { code = "", message } = error as NodeJS.ErrnoException;
  // The system may name only a part of the path, such as its folder, which would then not be hidden.
  const plain = `open ${path}: ${REASONS[code] ?? message.replace(/, \w+ '.*/s, "")}`;
  if (code !== "ENOENT" && existsSync(path))
    return Object.assign(new Error(plain, { cause: error }), { isOnDisk: true });
  const shown = (holdsSecret ? withoutOwnSecret : withoutSecret)(plain, path);
  // The system's error has the path too, and a program that prints an error also prints its cause.
  return new Error(shown, { cause: shown === plain ? error : Object.assign(new Error(code), { code }) });
}
