// After `config write` or `config delete` of a router, splitter or resolver, warns of requests that then lead to no
// healthy instance.
import type { Invocation } from "../../../cli/command.ts";
import { errorText } from "../../../cli/error-text.ts";
import { printableLine } from "../../../cli/escape-control-characters.ts";
import { ClientError, type Transport } from "../../../client/transport.ts";
import type { RouteHealth } from "../../../types/route-health.ts";
import { isRoutingKind } from "../config-entry/chain-rules.ts";

const LINES_MAX = 10;
const WAIT_MS = 10_000;

/** The change has been made, so this never fails. */
export async function warnOfRoutes(
  call: Invocation,
  transport: Transport,
  { kind, name }: { kind: string; name: string },
): Promise<void> {
  if (!isRoutingKind(kind)) return;
  const signal = AbortSignal.timeout(WAIT_MS);
  const read = async (dc?: string): Promise<RouteHealth> =>
    (await transport.read<RouteHealth>("routes/health", { signal, ...(dc && { datacenter: dc }) }, { service: name }))
      .value;
  const lines: string[] = [];
  try {
    const here = await read();
    // This datacenter may not have the change yet.
    const isCopy = here.PrimaryDatacenter !== here.Datacenter;
    const { Problems } = isCopy ? await read(here.PrimaryDatacenter) : here;
    const where = isCopy ? `in ${here.PrimaryDatacenter}, ` : "";
    for (const { State, Service, Cause, Effect, Remedy } of Problems) {
      const sentences = [`${where}${Service} ${Cause}.`, Effect, Remedy].filter(Boolean).join(" ");
      lines.push(`${State === "unchecked" ? "Not checked" : "Warning"}: ${sentences}`);
    }
  } catch (error) {
    // Consul does not have the route.
    const isUnknown = error instanceof ClientError ? [404, 405, 501].includes(error.status) : !signal.aborted;
    if (!isUnknown) lines.push(`Not checked: where the requests to ${name} go: ${errorText(error)}`);
  }
  for (const line of lines.slice(0, LINES_MAX)) call.warn(printableLine(line));
  if (lines.length > LINES_MAX) call.warn(`There are ${lines.length - LINES_MAX} more: see GET /v1/routes/health.`);
}
