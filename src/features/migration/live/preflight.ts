// Reads Consul's snapshot and settings, and finds what an operator must know before a step.
import type { CopiedRow } from "../../../state/commands/source-of-truth-fence.ts";
import { fold } from "../../../state/row-key.ts";
import { OperationalError } from "../../../types/error.ts";
import type { Migration, MigrationCheck, UnmovedMachine } from "../../../types/migration.ts";
import { leftOutLines } from "../../../util/print-left-out.ts";
import type { ConsulState } from "../consul/snapshot-to-rows.ts";
import { differenceText, type SettingDifference, settingDifferences, settingsIn } from "../consul/compare-settings.ts";
import {
  difference,
  imported,
  infrastructure,
  liveAgents,
  type RowsByTable,
  rowsFrom,
  rowsOf,
} from "./compare-rows.ts";
import { strayWrites } from "./stray-writes.ts";
import type { Task } from "./leader-task.ts";

/** Consul's state at one index. */
export interface ConsulSurvey {
  readonly state: ConsulState;
  readonly index: number;
  readonly rows: RowsByTable;
  readonly unmoved: UnmovedMachine[];
  readonly leftOut: string[];
  /** The writes that clients sent to Consul after the switch to Proconsul. Empty before the switch. */
  readonly strayWrites: string[];
  /** The stray writes that `back` would erase. */
  readonly erasedByBack: string[];
  /** The version of the copy's ACLs when the snapshot was requested. */
  readonly aclVersion: number;
}

/** A safety check that has failed, and why. */
export type Obstacle = readonly [check: MigrationCheck, reason: string];

/** The writes that bring the copy up to date, and the reasons to distrust them. */
export interface CopyPlan {
  readonly writes: readonly CopiedRow[];
  readonly obstacles: Obstacle[];
}

/** A copy may always lose this many keys. */
const LOST_KEYS_ALLOWED = 10;
const NAMES_SHOWN = 5;

/** Lists the first few names. */
export const some = (names: readonly string[]): string =>
  names.slice(0, NAMES_SHOWN).join(", ") +
  (names.length > NAMES_SHOWN ? ` and ${names.length - NAMES_SHOWN} more` : "");

/** The reasons of some obstacles, in one line. */
export const reasonsOf = (obstacles: readonly Obstacle[]): string => obstacles.map(([, reason]) => reason).join("; ");

/** The flag that overrides exactly these obstacles. */
export const ignoreFlag = (obstacles: readonly Obstacle[]): string =>
  `-ignore=${[...new Set(obstacles.map(([check]) => check))].join()}`;

/** The error of a step that is not possible. */
export const refusal = (message: string): OperationalError => new OperationalError("conflict", message);

/** Reads Consul's snapshot. @param mirrored see `strayWrites`. */
export async function takeSurvey(
  task: Task,
  aclVersion: number,
  mirrored: () => ReadonlySet<string>,
): Promise<ConsulSurvey> {
  const state = await task.consul.snapshot();
  const rows = rowsFrom(state.rows);
  const { index } = state;
  const { record } = task;
  const report =
    record.Phase === "lead"
      ? await strayWrites(task, rows, state, knownIndex(record, index), mirrored)
      : { all: [], erased: [] };
  const leftOut = leftOutLines(state.leftOut);
  return {
    state,
    index,
    rows,
    unmoved: unmoved(rows),
    leftOut,
    strayWrites: report.all,
    erasedByBack: report.erased,
    aclVersion,
  };
}

/** The index up to which the store has Consul's writes. A failed `back` may or may not have restored its snapshot. */
export const knownIndex = ({ ConsulIndex, ReturnIndex }: Migration, index: number): number =>
  Math.max(ConsulIndex, index >= ReturnIndex ? ReturnIndex : 0);

function unmoved(rows: RowsByTable): UnmovedMachine[] {
  const agents = liveAgents(rows);
  const staying = infrastructure(rows);
  const machines = new Map<string, UnmovedMachine>();
  for (const { Node } of rows.nodes)
    if (agents.has(fold(Node)) && !staying.has(fold(Node))) machines.set(fold(Node), { Node, Locks: 0 });
  const holders = new Map(rows.sessions.map(({ ID, Node }) => [ID, machines.get(fold(Node))]));
  for (const { Session } of rows.kv) {
    const holder = Session === undefined ? undefined : holders.get(Session);
    if (holder !== undefined) holder.Locks++;
  }
  return [...machines.values()];
}

/** Compares the store with Consul. */
export async function planCopy(task: Task, { rows, index }: ConsulSurvey): Promise<CopyPlan> {
  const ours = await rowsOf(task.agent.server.state, task.pause);
  const { serverRole, server } = task.agent;
  const own = serverRole.tokensOfInit();
  // Without these, anybody could bootstrap after the switch, and the machines from `init` could not work.
  const stays = ([table, key, row]: CopiedRow): boolean => {
    if (row !== null || table !== "aclTokens") return row === null && table === "aclBootstrap";
    const token = server.state.aclToken(key).value;
    return token !== null && own.has(token.AccessorID);
  };
  const writes = (await difference(ours, imported(rows), task.pause)).filter((write) => !stays(write));
  const { CopiedAtMs, ConsulIndex } = task.record;
  const lost = writes.filter(([table, , row]) => table === "kv" && row === null).length;
  const obstacles: Obstacle[] = [];
  if (CopiedAtMs > 0 && lost > Math.max(LOST_KEYS_ALLOWED, ours.kv.length / 10))
    obstacles.push(["lost-keys", `Consul no longer has ${lost} of the ${ours.kv.length} keys in the last copy`]);
  if (index < ConsulIndex) obstacles.push(["index", `Consul's index went back from ${ConsulIndex} to ${index}`]);
  return { writes, obstacles };
}

/** Settings that would expose the data or lock clients out if they differed. */
const VITAL = ["datacenter", "acl.enabled", "acl.default_policy"];

/**
 * Returns Consul's settings that differ from this server's.
 * @throws OperationalError if one of them is vital.
 */
export async function checkSettings({ agent, consul }: Task): Promise<SettingDifference[]> {
  if (!agent.server.federation.isPrimary)
    throw refusal("a secondary datacenter cannot migrate while it runs: restore Consul's snapshot instead");
  const settings = settingsIn((await consul.get<{ DebugConfig?: unknown }>("/v1/agent/self")).DebugConfig);
  const missing = VITAL.find((name) => settings.get(name) === undefined);
  if (missing !== undefined) throw refusal(`Consul does not show ${missing}: check migration.consul_address`);
  const differences = settingDifferences(settings, agent.config);
  // Only "true" is conclusive, because a Consul client agent may lack this setting of its servers.
  const vital = differences.find(
    ({ Name, Consul }) => VITAL.includes(Name) || (Name === "acl.enable_key_list_policy" && Consul === true),
  );
  if (vital !== undefined) throw refusal(`${differenceText(vital)}: they must be the same`);
  return differences;
}
