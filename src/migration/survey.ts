// Reads Consul's snapshot and settings, and finds what an operator must know before a step.
import { leftOutLines } from "../consul/left-out.ts";
import type { ConsulState } from "../consul/read.ts";
import { SERF_HEALTH } from "../server/leader/reconcile.ts";
import type { CopiedRow } from "../state/command.ts";
import { fold } from "../state/key.ts";
import { OperationalError } from "../types/error.ts";
import type { Migration, UnmovedMachine } from "../types/migration.ts";
import type { Indexed } from "../types/records.ts";
import {
  difference,
  imported,
  infrastructure,
  liveAgents,
  MOVED_CHECK,
  nodeNames,
  type Rows,
  rowsFrom,
  rowsOf,
} from "./rows.ts";
import type { Task } from "./task.ts";

/** Consul's state at one index. */
export interface Survey {
  readonly state: ConsulState;
  readonly index: number;
  readonly rows: Rows;
  readonly unmoved: UnmovedMachine[];
  readonly leftOut: string[];
  /** Empty before the switch. */
  readonly strayWrites: string[];
}

/** The writes that bring the copy up to date, and the reasons to distrust them. */
export interface CopyPlan {
  readonly writes: readonly CopiedRow[];
  readonly obstacles: string[];
}

/** A copy may always lose this many keys. */
const LOST_KEYS_ALLOWED = 10;
const NAMES_SHOWN = 5;

/** Lists the first few names. */
export const some = (names: readonly string[]): string =>
  names.slice(0, NAMES_SHOWN).join(", ") +
  (names.length > NAMES_SHOWN ? ` and ${names.length - NAMES_SHOWN} more` : "");

/** The error of a step that is not possible. */
export const refusal = (message: string): OperationalError => new OperationalError("conflict", message);

/** Reads Consul's snapshot. */
export async function takeSurvey(task: Task): Promise<Survey> {
  const state = await task.consul.snapshot();
  const rows = rowsFrom(state.rows);
  const { index } = state;
  const strayWrites = task.record.Phase === "lead" ? strays(rows, knownIndex(task.record, index), task.record) : [];
  return { state, index, rows, unmoved: unmoved(rows), leftOut: leftOutLines(state.leftOut), strayWrites };
}

/** The index up to which the store has Consul's writes. A failed `back` may or may not have restored its snapshot. */
export const knownIndex = ({ ConsulIndex, ReturnIndex }: Migration, index: number): number =>
  Math.max(ConsulIndex, index >= ReturnIndex ? ReturnIndex : 0);

function unmoved(rows: Rows): UnmovedMachine[] {
  const [agents, staying] = [liveAgents(rows), infrastructure(rows)];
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

function strays(rows: Rows, since: number, { Locks }: Migration): string[] {
  const locked = new Set(Locks);
  const agents = nodeNames(rows.checks.filter(({ CheckID }) => CheckID === SERF_HEALTH || CheckID === MOVED_CHECK));
  const newer = <T extends Indexed>(list: readonly T[]): T[] => list.filter(({ ModifyIndex }) => ModifyIndex > since);
  return [
    ...newer(rows.kv).flatMap(({ Key, Session }) => (Session === undefined && locked.has(Key) ? [] : [`key ${Key}`])),
    ...rows.tombstones.flatMap(({ key, index }) => (index > since && !locked.has(key) ? [`deleted key ${key}`] : [])),
    ...newer(rows.sessions).map(({ Name, Node }) => `session ${JSON.stringify(Name)} on ${Node}`),
    ...newer(rows.services).flatMap(({ ID, Node }) => (agents.has(fold(Node)) ? [] : [`service ${ID} on ${Node}`])),
    ...newer(rows.config).map(({ Kind, Name }) => `config entry ${Kind}/${Name}`),
    ...newer(rows.queries).map(({ Name }) => `query ${JSON.stringify(Name)}`),
    ...newer(rows.aclTokens).map(({ AccessorID }) => `token ${AccessorID}`),
    // Consul updates its built-in policies itself.
    ...newer(rows.aclPolicies).flatMap(({ ID, Name }) => (ID.startsWith("00000000-") ? [] : [`policy ${Name}`])),
    ...newer(rows.aclRoles).map(({ Name }) => `role ${Name}`),
    ...newer(rows.aclAuthMethods).map(({ Name }) => `auth method ${Name}`),
    ...newer(rows.aclBindingRules).map(({ ID }) => `binding rule ${ID}`),
  ];
}

/** Compares the store with Consul. */
export async function planCopy(task: Task, { rows, index }: Survey): Promise<CopyPlan> {
  const ours = await rowsOf(task.agent.server.state, task.pause);
  const writes = await difference(ours, imported(rows), task.pause);
  const { CopiedAtMs, ConsulIndex } = task.record;
  const lost = writes.filter(([table, , row]) => table === "kv" && row === null).length;
  const obstacles: string[] = [];
  if (CopiedAtMs > 0 && lost > Math.max(LOST_KEYS_ALLOWED, ours.kv.length / 10))
    obstacles.push(`Consul no longer has ${lost} of the ${ours.kv.length} keys in the last copy`);
  if (index < ConsulIndex) obstacles.push(`Consul's index went back from ${ConsulIndex} to ${index}`);
  return { writes, obstacles };
}

interface AclSettings {
  ACLsEnabled?: boolean;
  ACLDefaultPolicy?: string;
}
interface Self {
  Config?: { Datacenter?: string };
  DebugConfig?: AclSettings & { ACLResolverSettings?: AclSettings; ACLEnableKeyListPolicy?: boolean };
}

/** @throws OperationalError if a setting differs in a way that would expose the data or lock clients out. */
export async function checkSettings({ agent, consul }: Task): Promise<void> {
  const { datacenter, acl } = agent.config;
  if (!agent.server.federation.isPrimary)
    throw refusal("a secondary datacenter cannot migrate while it runs: restore Consul's snapshot instead");
  const { Config, DebugConfig } = await consul.get<Self>("/v1/agent/self");
  const { ACLsEnabled, ACLDefaultPolicy } = { ...DebugConfig, ...DebugConfig?.ACLResolverSettings };
  const compare = (setting: string, here: unknown, there: unknown): void => {
    if (here !== there)
      throw refusal(`${setting} is ${String(here)} here and ${String(there)} in Consul: they must be the same`);
  };
  compare("datacenter", datacenter, Config?.Datacenter);
  compare("acl.enabled", acl.enabled, ACLsEnabled);
  if (acl.enabled) compare("acl.default_policy", acl.defaultPolicy, ACLDefaultPolicy);
  // Only "true" is conclusive, because a Consul client agent may lack this setting of its servers.
  if (acl.enabled && DebugConfig?.ACLEnableKeyListPolicy === true)
    compare("acl.enable_key_list_policy", acl.enableKeyListPolicy, true);
}
