// On Linux, Deno returns freed memory to the system once: when the main module has finished. That module must therefore
// not wait for an agent's end, or the agent keeps all the memory in which its sources were compiled.
// Old runtimes load this file, so it imports nothing.

/** Deno frees its syntax trees 10 s after the last import, and an agent still imports modules while it joins. */
const SETTLE_MS = 30_000;

/** What a main module awaits: the program's end, or on Deno a while after an agent's start. */
export function untilSettled(program: Promise<void>, settleMs: number = SETTLE_MS): Promise<void> {
  if (process.versions.deno === undefined) return program;
  return new Promise((resolve) => {
    process.once("proconsul:started", () => setTimeout(resolve, settleMs).unref());
    // A failure stays unhandled, and so ends the process. `Promise.race` would hide a late one.
    void program.then(resolve);
  });
}
