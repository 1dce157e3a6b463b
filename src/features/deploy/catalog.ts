// What discovery says about the instances of a service, and waiting for that to change.
import { aggregateStatus } from "../../check/status-and-thresholds.ts";
import { markIn } from "../../types/heartbeat-check.ts";
import { isMaintenanceId, serviceMaintenanceId } from "../../types/maintenance.ts";
import type { CliIo } from "../../cli/io.ts";
import { within } from "../../client/clock.ts";
import type { CommandClient } from "../../client/command-client.ts";
import { isOutage } from "../../client/outage.ts";
import type { ClientError, Read } from "../../client/transport.ts";
import type { AgentServiceHealth, HealthCheck, ServiceEntry } from "../../client/types.ts";

/** The pause between two looks. It also keeps a service that changes all the time from causing a storm of reads. */
export const PAUSE_MS = 100;

/** What the commands of this folder work with: clients for the agents in `-http-addr`, and a clock. */
export interface Means {
  /** With several agents, it fails over. */
  readonly client: CommandClient;
  /** One for each address. */
  readonly agents: readonly CommandClient[];
  readonly io: CliIo;
}

/** Runs `task` for at most `ms`. @throws TimeoutError, the reason of `outer`, or the task's error */
export function limited<T>(
  io: CliIo,
  ms: number,
  outer: AbortSignal | null,
  task: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return within((pauseMs, signal) => io.sleep(pauseMs, signal), ms, outer, task);
}

/** True if the request may succeed later. An agent without servers refuses tokens that it cannot look up. */
export const mayPass = (error: unknown): boolean =>
  isOutage(error) || (error as ClientError).subcode === "token-unresolved";

/** True if every kind of lookup returns the instance. */
export const isHealthy = ({ Checks }: ServiceEntry): boolean => aggregateStatus(Checks) === "passing";

/** True if some lookup returns the instance: DNS also has those with a warning. */
export const isDiscovered = ({ Checks }: ServiceEntry): boolean => Checks.every(({ Status }) => Status !== "critical");

/** An instance as the catalog or an agent has it. */
type Checked = Pick<AgentServiceHealth, "Service" | "Checks">;

/** The reason for an instance's maintenance. Undefined if it is in none. */
export const maintenanceOf = ({ Service, Checks }: Checked): string | undefined =>
  Checks?.find(({ CheckID }) => CheckID === serviceMaintenanceId(Service.ID))?.Notes;

/** The check that gets an instance's heartbeats, if it has any. */
export const ownCheckOf = ({ Service, Checks }: Checked): HealthCheck | undefined =>
  Checks?.find(({ CheckID }) => CheckID === `service:${Service.ID}`);

/** An instance's mark: the random ID of the `run` process that has registered it. Undefined for other instances. */
export const markOf = (instance: Checked): string | undefined => markIn(ownCheckOf(instance)?.Notes);

/** Such as "web-1 on n1". */
export const nameOf = ({ Service, Node }: ServiceEntry): string => `${Service.ID} on ${Node.Node}`;

/** Says what keeps an instance with these checks from being healthy. */
export function faultsOf(checks: ServiceEntry["Checks"]): string {
  const faults = checks.filter(({ Status }) => Status !== "passing");
  const texts = faults.map(({ CheckID, Status, Output, Notes }) => {
    if (isMaintenanceId(CheckID)) return `${CheckID.startsWith("_node") ? "its node is " : ""}in maintenance: ${Notes}`;
    const output = Output.trim().split("\n")[0]!.slice(0, 200);
    return `check ${CheckID} is ${Status}${output && `: ${output}`}`;
  });
  return texts.join("; ");
}

/** Reads instances consistently until `judge` returns something. @throws ClientError, or the signal's reason */
export async function untilCatalog<T>(
  { client, io }: Means,
  service: string,
  signal: AbortSignal,
  judge: (read: Read<ServiceEntry[]>) => T | false | undefined,
): Promise<T> {
  for (;;) {
    signal.throwIfAborted();
    const verdict = judge(await client.health.service(service, { consistency: "consistent", signal }));
    if (verdict !== undefined && verdict !== false) return verdict;
    await io.sleep(PAUSE_MS, signal);
  }
}
