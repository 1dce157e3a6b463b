// Asks an agent for the facts. A route that fails leaves its facts unknown, and the others still count.
import { CliError } from "../../../cli/command.ts";
import { errorText } from "../../../cli/error-text.ts";
import type { CliIo } from "../../../cli/io.ts";
import type { Client } from "../../../client/client.ts";
import { ClientError } from "../../../client/transport.ts";
import type { BackupStatus } from "../../../types/backup.ts";
import { type AgentFacts, type Facts, type GroupFacts, type MemberFacts, Unknown } from "./facts.ts";

/** Longer than an agent holds a request while there is no leader. */
const TIMEOUT_MS = 20_000;
const ALIVE = 1;
const REASON_CHARS_MAX = 300;

/** @throws CliError if the agent answered nothing at all. */
export async function gather(client: Client, io: Pick<CliIo, "sleep">): Promise<Facts> {
  const deadline = new AbortController();
  const options = { signal: deadline.signal };
  void io.sleep(TIMEOUT_MS, deadline.signal).then(() => deadline.abort());
  const silences: string[] = [];

  /** `isSound` tells a reply of the route from what a proxy or another program may send. */
  async function ask<T>(route: string, read: () => Promise<T>, isSound: (value: T) => boolean): Promise<T | Unknown> {
    const strange = new Unknown(`The reply of /v1/${route} is not that of an agent`);
    try {
      const value = await read();
      return isSound(value) ? value : strange;
    } catch (error) {
      const isLate = deadline.signal.aborted;
      if (!isLate && !(error instanceof ClientError)) return strange;
      const { status = 0, body } = error as ClientError;
      if (status === 404) return new Unknown(`The agent has no /v1/${route}: it is Consul, or an older version`);
      if (status > 0) return new Unknown(body.slice(0, REASON_CHARS_MAX) || `Status ${status}`);
      const why = isLate ? `No answer in ${TIMEOUT_MS / 1000} s` : errorText(error);
      silences.push(why);
      return new Unknown(why);
    }
  }

  const readAgent = async (): Promise<AgentFacts> =>
    (await client.transport.read<AgentFacts>("agent/doctor", options)).value;
  const readGroup = async (): Promise<GroupFacts> =>
    (await client.operator.autopilotHealth(options)) as unknown as GroupFacts;
  const readMembers = async (): Promise<MemberFacts> => {
    const { value, filteredByAcls } = await client.agent.members(options);
    const alive = value.filter(({ Status }) => Status === ALIVE);
    return {
      alive: alive.map(({ Name, Tags }) => ({ name: Name, build: Tags.build ?? "" })),
      isPartial: filteredByAcls,
    };
  };
  const readBackup = (): Promise<BackupStatus | null> =>
    client.operator.backup(options).catch((error: unknown) => {
      if (error instanceof ClientError && error.status === 404 && error.body.startsWith("Backups are off")) return null;
      throw error;
    });

  const answers = await Promise.all([
    ask("agent/doctor", readAgent, ({ Clocks }) => Array.isArray(Clocks)),
    ask("operator/autopilot/health", readGroup, ({ Servers }) => Array.isArray(Servers)),
    ask("agent/members", readMembers, () => true),
    ask("operator/backup", readBackup, (status) => status === null || typeof status.Healthy === "boolean"),
  ]);
  deadline.abort();
  if (silences.length === answers.length) throw new CliError(`Error asking the agent: ${silences[0]}`);
  const [agent, group, members, backup] = answers;
  return { agent, group, members, backup };
}
