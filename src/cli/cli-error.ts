// Errors that end a command with a message instead of a stack trace.

/** A failure that prints only its message and exits with 1. */
export class CliError extends Error {
  override readonly name: string = "CliError";
}

/** Invalid arguments. The message is followed by a pointer to the command's help. */
export class UsageError extends Error {
  override readonly name: string = "UsageError";
}
