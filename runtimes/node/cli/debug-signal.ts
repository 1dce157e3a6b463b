// Makes SIGUSR1 harmless. Operators send it to Consul for its metrics, and `run` passes it on. Left alone, it ends Bun,
// and makes Node and Deno open a debugger, through which any user of the machine could run code in this process.
import { OPENS_DEBUGGER_DESPITE_LISTENER } from "../workarounds.ts";

/**
 * The debugger may open before or after the listener is called, so it is closed again on this many turns of the event
 * loop. A time would not do, because the process may stall.
 */
const CLOSING_TURNS = 500;

/** Keeps the signal from ending this process, and from leaving a debugger open. */
export function disarmDebugSignal(): void {
  if (process.platform === "win32") return;
  process.on("SIGUSR1", () => {
    if (OPENS_DEBUGGER_DESPITE_LISTENER) closeDebugger(CLOSING_TURNS);
  });
}

function closeDebugger(turns: number): void {
  // An import would slow the start of every command.
  process.getBuiltinModule("node:inspector").close();
  if (turns > 0) setTimeout(closeDebugger, 1, turns - 1);
}
