// Records which process started this one. See node/host/waiting-shell.ts.

/**
 * Recorded early, because a shell may be killed while the rest of the program loads. It is global, because the
 * package loads a second copy of this file with the agent's script.
 */
export const firstParent: number = ((globalThis as { PROCONSUL_SHELL?: number }).PROCONSUL_SHELL ??= process.ppid);
