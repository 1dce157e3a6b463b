// The `proconsul` command on Node.
import { run } from "./cli/program.ts";

/** Runs a command, then exits the process. @param args the arguments after the program name */
export async function main(args: readonly string[]): Promise<void> {
  // Under systemd, the agent may run in a second process. This process exits once the agent is ready
  // (systemd-notify.ts).
  if (args[0] === "agent" && (await import("./host/systemd-notify.ts")).startSecond()) return;
  await run(args, () => import("./runtime.ts"));
}
