// An agent started by `npm run agent` or `npx proconsul agent` is the child of a shell. A signal to npm kills that
// shell but not the agent, which would keep running and hold its ports. `exec` in the script would solve this, but
// Windows' cmd and Deno's tasks do not have it.

const LOOK_MS = 250;
/** Matches single-command scripts, whose shell waits for the agent. Other scripts may leave it running on purpose. */
const ONE_COMMAND = /^(?:proconsul\b|node agent\.ts\b)[^&|;]*$/;

/**
 * Recorded early, because the shell may be killed while the rest of the program loads. It is global, because the
 * package loads a second copy of this file with the agent's script.
 */
const shell = ((globalThis as { PROCONSUL_SHELL?: number }).PROCONSUL_SHELL ??= process.ppid);

/** Calls `ended` when the shell that waits for this process exits. @returns a function that stops watching */
export function whenShellEnds(ended: () => void): () => void {
  if (!ONE_COMMAND.test(process.env.npm_lifecycle_script ?? "")) return () => {};
  const timer = setInterval(() => {
    if (process.ppid === shell) return;
    clearInterval(timer);
    ended();
  }, LOOK_MS);
  timer.unref();
  return () => clearInterval(timer);
}
