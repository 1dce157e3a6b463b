// Names and values come from users, and end up in logs and on terminals.

/** Matches each character that can end a line, reorder it, or send a command to a terminal. A tab does none of that. */
export const LINE_BREAKERS: RegExp = /[^\P{Cc}\t]|[\u2028-\u202e\u2066-\u2069]/gu;
