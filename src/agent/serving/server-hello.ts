// What servers tell each other when they poll (bootstrap-polling.ts).
import { isConfiguration } from "../../raft/configuration.ts";
import type { Configuration } from "../../raft/types.ts";
import type { Member } from "../../server/leader/member-to-catalog.ts";
import { isUuid } from "../../util/bytes.ts";

/** A server's description of itself. */
export interface Hello {
  member: Member;
  /** The `host:port` on which it accepts calls. */
  address: string;
  /** Versions up to 0.4.0 count only servers with their own value, so a server without one repeats theirs. */
  expect: number;
  /** Its `bootstrap_expect`. Versions up to 0.4.0 send neither this nor `first`. */
  ownExpect?: number;
  /** Its group's first configuration; null if it does not know that. */
  first?: Configuration | null;
  /** "empty": no Raft state. "begun": only the first configuration, with no election yet. "working": anything more. */
  state: "empty" | "begun" | "working";
  configuration: Configuration;
  /** The sorted ids in its pledge. Versions up to 0.4.0 send the empty servers that they see at the moment. */
  knows: readonly string[];
  /** From an empty server: the ids of the servers that answer its calls. Versions up to 0.5.0 do not send it. */
  reached?: readonly string[];
  /** Its cluster id; "" if unknown. */
  cluster: string;
  /** As `Founders.proposal`. Versions up to 0.6.0 send neither this nor the next two. */
  proposal?: string;
  /** It runs with `-dev` and wants no vote, but counts towards `bootstrap_expect`. */
  isDev?: boolean;
  /** Its log has an entry from a leader. */
  hasHadLeader?: boolean;
  /** `SpokenLevels`. Version 0.1.0 does not send it. */
  levels?: unknown;
}

/**
 * A read replica without a vote wraps its description. Versions up to 0.2.0 then find it malformed, so they never add a
 * server that they would promote.
 */
export type WireHello = Hello | { readReplica: Hello };

/** Takes the description out of a `WireHello`, without validating it. */
export const unwrapped = (said: unknown): Hello =>
  ((said as { readReplica?: Hello } | null)?.readReplica ?? said) as Hello;
/** True if the server has `read_replica`. */
export const isReadReplica = ({ server }: Member): boolean => server?.meta["read_replica"] === "true";

/** Validates a received `Hello`. */
export function isHello(hello: unknown): hello is Hello {
  if (typeof hello !== "object" || hello === null) return false;
  const { member, address, state, configuration, knows, cluster, ownExpect, first, reached, proposal } =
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
    (proposal === undefined || typeof proposal === "string") &&
    (isEmpty || isConfiguration(configuration)) &&
    (ownExpect === undefined || Number.isInteger(ownExpect)) &&
    (first === undefined || first === null || isConfiguration(first)) &&
    (reached === undefined || isIdList(reached)) &&
    isIdList(knows)
  );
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
