// The shell that runs a line which the user gave as one string.

/** Windows' shell. The runtime passes on the line after these words as it is, because cmd has its own quoting. */
export const CMD_WORDS: readonly string[] = ["cmd.exe", "/d", "/s", "/c"];

/** Returns the program and the arguments that run `line`. */
export const systemShell = (line: string, isWindows: boolean): string[] =>
  isWindows ? [...CMD_WORDS, line] : ["/bin/sh", "-c", line];

/** Whether these are the variables of a process on Windows. */
export const isOnWindows = (env: Readonly<Record<string, string | undefined>>): boolean => env["OS"] === "Windows_NT";
