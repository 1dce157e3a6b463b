// Errors that end a command with a message instead of a stack trace.

/** A failure that prints only its message and exits with 1. */
export class CliError extends Error {
  override readonly name: string = "CliError";
}

/** Invalid arguments. The message is followed by a pointer to the command's help. */
export class UsageError extends Error {
  override readonly name: string = "UsageError";
}

/** Compiles a flag's regular expression. @throws CliError */
export function compileRegexp(what: string, pattern: string): RegExp {
  try {
    return new RegExp(pattern);
  } catch (error) {
    throw new CliError(`Failed to compile ${what} regexp: ${(error as Error).message}`, { cause: error });
  }
}
