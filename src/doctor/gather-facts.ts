// Asks an agent for the facts. A route that fails leaves its facts unknown, and the others still count.
import type { AlertStatus } from "../types/alerts.ts";
import type { BackupStatus } from "../types/backup.ts";
import { errorMeans } from "../types/error-phrases.ts";
import { fullCodeOf } from "../types/error.ts";
import type { RouteHealth } from "../types/route-health.ts";
import type { QuotaReport } from "../types/usage.ts";
import type { XdsUnobeyedLists } from "../types/xds.ts";
import { parseJson } from "../client/json.ts";
import { ClientError, type RequestOptions, type Transport } from "../client/transport.ts";
import type { AgentMember } from "../client/types.ts";
import { isCutOff } from "./first-causes.ts";
import {
  type AgentFacts,
  type Facts,
  type GroupFacts,
  type MemberFacts,
  type RecoveryFileFacts,
  Unknown,
} from "./facts.ts";

/** How long to wait for the facts: longer than an agent holds a request while there is no leader. */
export const GATHER_MS = 20_000;
/** Values of a member's `Status` in /v1/agent/members. */
const ALIVE = 1;
const FAILED = 4;
const REASON_CHARS_MAX = 300;

/** These routes answer 429, with the same body, if something is unhealthy. */
async function readHealth<T>(transport: Transport, path: string, options: RequestOptions): Promise<T> {
  const response = await transport.send({ method: "GET", path, options, outcomes: [429] });
  return parseJson(await response.text()) as T;
}

/** Null if backups are off. An agent without the route also answers 404, but that throws. @throws ClientError */
export const readBackup = (transport: Transport, options: RequestOptions): Promise<BackupStatus | null> =>
  readHealth<BackupStatus>(transport, "operator/backup", options).catch((error: unknown) => {
    if (error instanceof ClientError && error.status === 404 && errorMeans(error, "backups-disabled")) return null;
    throw error;
  });

/**
 * Asks the agent's routes for all facts.
 * @param signal aborts after `GATHER_MS`
 * @param describe puts a failure to connect in words
 * @param key shows that the caller operates the agent's machine, in case the token cannot be checked
 * @returns `Unknown` if the agent answered nothing at all
 */
export async function gather(
  transport: Transport,
  signal: AbortSignal,
  describe: (error: unknown) => string,
  key?: string,
): Promise<Facts | Unknown> {
  const ending = new AbortController();
  const options = { signal: ending.signal };
  signal.addEventListener("abort", () => ending.abort(), { once: true });
  const silences: string[] = [];

  /** `isSound` tells a reply of the route from what a proxy or another program may send. */
  async function ask<T>(route: string, read: () => Promise<T>, isSound: (value: T) => boolean): Promise<T | Unknown> {
    const strange = new Unknown(`The reply of /v1/${route} is not that of an agent`);
    try {
      const value = await read();
      return isSound(value) ? value : strange;
    } catch (error) {
      const isLate = signal.aborted;
      if (!isLate && ending.signal.aborted) return new Unknown("No cluster leader", "no-leader");
      if (!isLate && !(error instanceof ClientError)) return strange;
      const { status = 0, body } = error as ClientError;
      if (status >= 200 && status < 300) return strange;
      if (status === 404)
        return new Unknown(`The agent has no /v1/${route}: it may be Consul`, "unsupported/route-unknown");
      if (status > 0)
        return new Unknown(body.slice(0, REASON_CHARS_MAX) || `Status ${status}`, fullCodeOf(error as ClientError));
      const why = isLate ? `No answer in ${GATHER_MS / 1000} s` : describe(error);
      silences.push(why);
      return new Unknown(why);
    }
  }

  const readWith = async (token?: string): Promise<AgentFacts> => {
    const { value } = await transport.read<AgentFacts>("agent/doctor", token ? { ...options, token } : options);
    // The other routes would only wait for a leader.
    if (isCutOff(value)) ending.abort();
    return value;
  };
  const readAgent = async (): Promise<AgentFacts> => {
    const byKey = key === undefined ? null : readWith(key).catch(() => null);
    return readWith().catch(async (error: unknown) => (await byKey) ?? Promise.reject(error));
  };
  const readGroup = (): Promise<GroupFacts> => readHealth(transport, "operator/autopilot/health", options);
  const readMembers = async (): Promise<MemberFacts> => {
    const { value, filteredByAcls } = await transport.read<AgentMember[]>("agent/members", options);
    const alive = value.filter(({ Status }) => Status === ALIVE);
    const replicas = value.filter(({ Tags }) => Tags.read_replica === "1" || Tags.nonvoter === "1");
    return {
      alive: alive.map(({ Name, Tags }) => ({ name: Name, build: Tags["build"] ?? "" })),
      readReplicas: replicas.map(({ Name }) => Name),
      failedReadReplicas: replicas.filter(({ Status }) => Status === FAILED).map(({ Name }) => Name),
      troubled: alive.filter(({ Tags }) => Tags.trouble !== undefined).map(({ Name }) => Name),
      isPartial: filteredByAcls,
    };
  };

  const answers = await Promise.all([
    ask("agent/doctor", readAgent, ({ Clocks }) => Array.isArray(Clocks)),
    ask("operator/autopilot/health", readGroup, ({ Servers }) => Array.isArray(Servers)),
    ask("agent/members", readMembers, () => true),
    ask(
      "operator/backup",
      () => readBackup(transport, options),
      (status) => status === null || typeof status.Healthy === "boolean",
    ),
    ask(
      "xds/unobeyed",
      async () => (await transport.read<XdsUnobeyedLists>("xds/unobeyed", options)).value,
      ({ Entries, Proxies }) => [...Entries, ...Proxies].every(({ Problems }) => Array.isArray(Problems)),
    ),
    ask(
      "routes/health",
      async () => (await transport.read<RouteHealth>("routes/health", options)).value,
      ({ Problems }) => Problems.every(({ Cause }) => typeof Cause === "string"),
    ),
    ask(
      "alerts",
      async () => (await transport.read<AlertStatus>("alerts", options)).value,
      ({ Alerts }) => Alerts.every(({ Name }) => typeof Name === "string"),
    ),
  ]);
  if (silences.length === answers.length) return new Unknown(silences[0]!);
  const [agent, group, members, backup, mesh, routes, alerts] = answers;
  const facts = { agent, group, members, backup, mesh, routes, alerts };
  if (!(agent instanceof Unknown) && agent.Managed) {
    const route = "operator/recovery-file";
    const read = async (): Promise<RecoveryFileFacts> =>
      (await transport.read<RecoveryFileFacts>(route, options)).value;
    // This route needs the same right and the same leader as autopilot's. If that failed, it would too, and slowly.
    const recovery = group instanceof Unknown ? group : await ask(route, read, ({ Changed }) => Array.isArray(Changed));
    return { ...facts, recovery };
  }
  if (agent instanceof Unknown || !agent.OnWorkers) return facts;
  const readUsage = async (): Promise<QuotaReport> =>
    (await transport.read<QuotaReport>("operator/quotas", options)).value;
  const usage = await ask("operator/quotas", readUsage, ({ Days }) => Array.isArray(Days));
  return { ...facts, usage };
}
