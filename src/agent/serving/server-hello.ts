// What servers tell each other when they poll (bootstrap-polling.ts).
import { isConfiguration } from "../../raft/configuration.ts";
import type { Configuration } from "../../raft/types.ts";
import type { Member } from "../../server/leader/member-to-catalog.ts";
import { isUuid } from "../../util/bytes.ts";
import type { Levels } from "../../version.ts";

/** The levels that a server reports. */
export interface SpokenLevels extends Levels {
  /** The boot ID, under the name that servers exchange. */
  life: string;
  /** The current level of its group. */
  group: number;
  /** Its build's highest level, if `max_format_version` has lowered `max`. */
  unheld?: number;
}

/** A server's description of itself. */
export interface Hello {
  member: Member;
  /** The `host:port` on which it accepts calls. */
  address: string;
  /** Its `bootstrap_expect`. Version 0.7.0 needs both fields. */
  expect: number;
  ownExpect: number;
  /** Its group's first configuration; null if it does not know that. */
  first: Configuration | null;
  /** "empty": no Raft state. "begun": only the first configuration, with no election yet. "working": anything more. */
  state: "empty" | "begun" | "working";
  configuration: Configuration;
  /** The sorted ids in its pledge. */
  knows: readonly string[];
  /** From an empty server: the ids of the servers that answer its calls. */
  reached?: readonly string[];
  /** Its cluster id; "" if unknown. */
  cluster: string;
  /** As `Founders.proposal`. */
  proposal: string;
  /** It runs with `-dev` and wants no vote, but counts towards `bootstrap_expect`. */
  isDev: boolean;
  /** Its log has an entry from a leader. */
  hasHadLeader: boolean;
  levels: SpokenLevels;
}

/** Takes a description out of the wrapper in which a read replica of 0.7.0 sends it, without validating it. */
export const unwrapped = (said: unknown): Hello =>
  ((said as { readReplica?: Hello } | null)?.readReplica ?? said) as Hello;
/** True if the server has `read_replica`. */
export const isReadReplica = ({ server }: Member): boolean => server?.meta["read_replica"] === "true";

/** Validates a received `Hello`. */
export function isHello(hello: unknown): hello is Hello {
  if (typeof hello !== "object" || hello === null) return false;
  const { member, address, state, configuration, knows, cluster, ownExpect, first, reached, proposal, levels } =
    hello as Record<string, unknown>;
  const isKnown = state === "empty" || state === "begun" || state === "working";
  // An empty server sends an empty configuration, which `isConfiguration` rejects.
  const { servers } = (configuration ?? {}) as { servers?: unknown };
  const isEmpty = Array.isArray(servers) && servers.length === 0;
  return (
    isKnown &&
    isMember(member) &&
    typeof address === "string" &&
    typeof cluster === "string" &&
    typeof proposal === "string" &&
    isLevels(levels) &&
    (isEmpty || isConfiguration(configuration)) &&
    Number.isInteger(ownExpect) &&
    (first === null || isConfiguration(first)) &&
    (reached === undefined || isIdList(reached)) &&
    isIdList(knows)
  );
}

function isLevels(said: unknown): boolean {
  const { min, max, life, group, unheld = max } = (said ?? {}) as Partial<SpokenLevels>;
  return [min, max, group, unheld].every((level) => Number.isSafeInteger(level)) && typeof life === "string";
}

const isIdList = (ids: unknown): boolean => Array.isArray(ids) && ids.every((id) => typeof id === "string");

function isMember(member: unknown): member is Member {
  if (typeof member !== "object" || member === null) return false;
  const { name, id, address, datacenter, status, server } = member as Record<string, unknown>;
  if (![name, id, address, datacenter].every((text) => typeof text === "string" && text !== "")) return false;
  // A server always reports itself as alive.
  if (status !== "alive" || !isUuid(id as string)) return false;
  if (server === null) return true;
  if (typeof server !== "object") return false;
  const { port, meta } = server as Record<string, unknown>;
  if (!Number.isInteger(port) || typeof meta !== "object" || meta === null || Array.isArray(meta)) return false;
  return Object.values(meta).every((text) => typeof text === "string");
}
