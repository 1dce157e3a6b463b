// `backup open`: runs a read-only development agent on a state from the archive. That agent has no ACLs, so it has no
// HTTP port of its own, and is reached only through the proxy of `proconsul ui`.
import { type Invocation, UsageError } from "../../../cli/command.ts";
import type { Fetch } from "../../../cli/io.ts";
import { servePage } from "../../page/commands/page-proxy.ts";
import { openArchive } from "./archive-flags.ts";
import { replayAsked } from "./replay.ts";

/** Runs the command until it is interrupted. */
export async function openBackup(call: Invocation): Promise<number> {
  const { io, flags } = call;
  // Not the usual port, because the machine may run an agent too.
  const http = flags.number("http-port", 8700);
  // DNS is off unless a port is given, because it cannot ask for a token, and so answers every local user.
  const dns = flags.has("dns-port") ? [flags.number("dns-port")] : [];
  if ([http, ...dns].some((port) => port < 1 || port > 65_535))
    throw new UsageError("A port must be between 1 and 65535");
  const opened = await openArchive(call, call.args[0]);
  const { datacenter } = opened.archive;
  const { store } = await replayAsked(call, opened);
  const agent = Promise.withResolvers<(request: Request) => Promise<Response>>();
  const fetch: Fetch = async (url, init) => (await agent.promise)(new Request(url, init));
  const page = await servePage(io, async () => ({ address: "http://127.0.0.1", datacenter, fetch }), http, "http-port");
  call.print(`Serving it read-only. Press Ctrl-C to stop. This link signs in one browser, once:

    ${page.link}

For commands, such as "kv export":

    export CONSUL_HTTP_ADDR=${page.address} CONSUL_HTTP_TOKEN=${page.pass}`);
  const words = ["-dev", "-node=backup", "-log-level=warn", `-datacenter=${datacenter}`];
  words.push("-http-port=-1", `-dns-port=${dns[0] ?? -1}`, "-serf-wan-port=-1");
  return call
    .interruptible(async (signal) => {
      const code = await io.runAgent(words, { store, started: agent.resolve });
      return signal.aborted ? 0 : code;
    })
    .finally(page.close);
}
