// `services drain`: takes an instance out of discovery and waits for its callers, or brings it back.
import { CliError, type CliCommand, type Invocation, UsageError } from "../../cli/command.ts";
import { attempt, failed } from "../../cli/error-text.ts";
import { formatFlag, wantsJson } from "../../cli/format-flag.ts";
import type { CommandClient } from "../../client/command-client.ts";
import { ANSWER_MS } from "../../client/retries-and-timeouts.ts";
import { URL_NODE } from "../../types/url-node.ts";
import { meansOf, onlyCopyOf, requireFixedAgents } from "./agents.ts";
import { limited, maintenanceOf, type Means } from "./catalog.ts";
import { durationFlag, durationText, endDrainCommand, graceFlag, msOf, requireOwnDatacenter, textOf } from "./flags.ts";
import { graceOf } from "./grace.ts";
import { clearIntents, type DrainRequest, takeOut } from "./take-out.ts";
import { TIMEOUT_MS, waitAndReport, warnOfReasons } from "./wait.ts";

/** The exit code if the instance is the last healthy one. */
const IS_LAST = 2;

/** The command. */
export const servicesDrain: CliCommand = {
  name: "services drain",
  synopsis: "Takes an instance out of discovery, and waits for its callers",
  help: `Puts an instance of this agent into maintenance, and returns when callers have
had time to notice. It refuses the last healthy instance, also when several
machines drain at once. With -end, it returns when the instance is back in
discovery.

    $ proconsul services drain -id=web-1
    $ proconsul services drain -id=web-1 -end

The exit code is 2 for the last healthy instance, or if it is not back in
time, and 1 for an error.`,
  flags: [
    { name: "end", type: "bool", usage: "End the drain, and wait until the instance is healthy." },
    { name: "force", type: "bool", usage: "Drain even the last healthy instance." },
    formatFlag,
    graceFlag,
    { name: "id", type: "string", usage: "Id of the instance." },
    { name: "reason", type: "string", placeholder: "text", usage: "Reason for the maintenance." },
    durationFlag("timeout", "With -end: how long to wait. The default is 1m."),
  ],
  http: "datacenter",
  async run(call) {
    const { flags, io } = call;
    const id = textOf(flags, "id");
    if (id === undefined) throw new UsageError("Give the instance's -id");
    const isEnd = flags.bool("end");
    const odd = (isEnd ? ["force", "grace", "reason"] : ["timeout"]).find((name) => flags.has(name));
    if (odd !== undefined) throw new UsageError(`-${odd} has no effect ${isEnd ? "with" : "without"} -end`);
    requireOwnDatacenter(flags);
    const isJson = wantsJson(flags);
    const graceMs = msOf(flags, "grace");
    const timeoutMs = msOf(flags, "timeout", 1) ?? TIMEOUT_MS;
    const all = await meansOf(call);
    await requireFixedAgents(all, "id", id, ANSWER_MS);
    const { at, ...found } = await instanceAt(all, id);
    // Only the instance's own agent can change it, while any of them can read the catalog.
    const means = { ...all, client: { ...all.client, agent: at.agent } };
    if (isEnd) {
      await attempt(`Error ending the drain of ${id}`, () =>
        limited(io, timeoutMs, null, async (signal) => {
          await clearIntents(means, id, signal);
          await means.client.agent.serviceMaintenance(id, false, undefined, { signal });
        }),
      );
      return waitAndReport(call, all, { id, count: 1 }, timeoutMs, isJson);
    }
    const drain = { ...found, id, reason: flags.string("reason") || "Drained", isForced: flags.bool("force") };
    return call.interruptible((signal) => drainAndReport(call, means, drain, { graceMs, isJson }, signal));
  },
};

async function instanceAt(
  means: Means,
  id: string,
): Promise<Pick<DrainRequest, "service" | "isInCatalog" | "wasInMaintenance"> & { at: CommandClient }> {
  const local = await attempt(`Error reading the instance ${id}`, () =>
    limited(means.io, ANSWER_MS, null, (signal) => onlyCopyOf(means, id, signal)),
  );
  if (local === undefined)
    throw new CliError(
      `${means.agents.length > 1 ? "No agent that answers has an" : "This agent has no"} instance with the id ${id}. ` +
        "Check the id, and ask the agent that it is registered at",
    );
  const isInCatalog = local.Checks?.[0]?.Node === URL_NODE;
  const wasInMaintenance = maintenanceOf(local) !== undefined;
  return { service: local.Service.Service, isInCatalog, wasInMaintenance, at: local.at };
}

async function drainAndReport(
  call: Invocation,
  means: Means,
  drain: DrainRequest,
  { graceMs, isJson }: { graceMs: number | undefined; isJson: boolean },
  signal: AbortSignal,
): Promise<number> {
  const { id, service } = drain;
  const grace = await graceOf(means, service, graceMs);
  if (drain.wasInMaintenance) call.warn(`${id} is in maintenance already. -end will end that too.`);
  const reasons = await takeOut(means, drain, signal).catch((error: unknown) =>
    error instanceof CliError ? Promise.reject(error) : failed(`${id} was not drained`)(error),
  );
  if (reasons === null) {
    call.warn(`${id} has left discovery. Waiting ${durationText(grace.ms)}, ${grace.reason}.`);
    await call.io.sleep(grace.ms, signal);
    if (signal.aborted) throw new CliError(`Interrupted. ${id} stays in maintenance, but callers may still use it`);
    if (!isJson) call.printRow(`Drained ${id}. Bring it back with: ${endDrainCommand(id)}`);
  } else
    warnOfReasons(call, `${id} is the last healthy instance of ${service}. Start another one, or add -force.`, reasons);
  const Drained = reasons === null;
  const report = { ID: id, Service: service, Drained, GraceMs: Drained ? grace.ms : 0, Reasons: reasons ?? [] };
  if (isJson) call.print(JSON.stringify(report, null, 2));
  return Drained ? 0 : IS_LAST;
}
