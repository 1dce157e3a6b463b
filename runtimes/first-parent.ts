// Records which process started this one, for node/host/waiting-shell.ts. It happens early, because a shell may be
// killed while the rest of the program loads. It is a global, because the package loads a second copy of this file with
// the agent's script, and because an export would be one more file to load at every start.
(globalThis as { PROCONSUL_SHELL?: number }).PROCONSUL_SHELL ??= process.ppid;
