// Names come from users and agents, and end up in commands that people paste.

const inQuotes = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;

/** A text as one word of a POSIX shell. */
export const forShell = (word: string): string => (/^[\w./:-]+$/.test(word) ? word : inQuotes(word));

/** A text as a command's last word. An unusual one follows `--`, so that it is never taken for a flag. */
export const asOperand = (word: string): string => (/^[\w./][\w./-]*$/.test(word) ? word : `-- ${inQuotes(word)}`);
