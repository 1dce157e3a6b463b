// Finds the debuggers that a process has announced.
import { eventually } from "./eventually.ts";

/** Waits until none of the debuggers in this output answers. Another process may have the port by then. */
export async function debuggersClose(output: string): Promise<void> {
  for (const [, address, id] of output.matchAll(/Debugger listening on ws:\/\/(\S+)\/(\S+)/g)) {
    const targets = (): Promise<string> => fetch(`http://${address}/json/list`).then((reply) => reply.text());
    await eventually("the debugger is closed", async () => !(await targets().catch(() => "")).includes(id!));
  }
}
