// `backup open`: runs a read-only development agent on a state from the archive.
import { type Invocation, UsageError } from "../../../cli/command.ts";
import { openArchive } from "./archive-flags.ts";
import { replayAsked } from "./replay.ts";

/** Runs the command until it is interrupted. */
export async function openBackup(call: Invocation): Promise<number> {
  // Not the usual ports, because the machine may run an agent too.
  const http = call.flags.number("http-port", 8700);
  const dns = call.flags.number("dns-port", 8753);
  if ([http, dns].some((port) => port < 1 || port > 65_535)) throw new UsageError("A port must be between 1 and 65535");
  const opened = await openArchive(call, call.args[0]);
  const { store } = await replayAsked(call, opened);
  call.print(`Serving it read-only at http://127.0.0.1:${http}/ui/ and by DNS on port ${dns}. Press Ctrl-C to stop.`);
  const words = ["-dev", "-node=backup", "-log-level=warn", `-datacenter=${opened.archive.datacenter}`];
  words.push(`-http-port=${http}`, `-dns-port=${dns}`, "-serf-wan-port=-1");
  return call.interruptible(async (signal) => {
    const code = await call.io.runAgent(words, store);
    return signal.aborted ? 0 : code;
  });
}
