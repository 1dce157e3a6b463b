// An empty program: the baseline of command.ts.
export const isEmpty = true;
