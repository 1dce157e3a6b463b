// Readable messages for file system errors.

const REASONS: Readonly<Record<string, string>> = {
  ENOENT: "no such file or directory",
  EACCES: "permission denied",
  EISDIR: "is a directory",
};

/** The error with a readable message, such as `open x: no such file or directory`. */
export function readableError(path: string, error: unknown): Error {
  const { code = "", message } = error as NodeJS.ErrnoException;
  return new Error(`open ${path}: ${REASONS[code] ?? message}`, { cause: error });
}
