// Names come from users and agents, and end up in commands that people paste.

/** A text as one word of a POSIX shell. */
export const forShell = (word: string): string =>
  /^[\w./:-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
