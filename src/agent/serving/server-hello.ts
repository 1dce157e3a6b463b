// What servers tell each other when they poll (forming-machine.ts).
import { isConfiguration, NO_SERVERS } from "../../raft/configuration.ts";
import type { Configuration } from "../../raft/types.ts";
import type { PoolMember } from "../../server/leader/member-to-catalog.ts";
import { sameData } from "../../state/deep-equal.ts";
import { isUuid } from "../../util/bytes.ts";
import { type Validator, integer, list, map, nullable, optional, record, text } from "../../util/shape-check.ts";
import type { FormatRange } from "../../version.ts";

/** The format versions that a server reports. */
export interface ReportedFormats extends FormatRange {
  /** The boot ID, under the name that servers exchange. */
  life: string;
  /** The current format version of its group. */
  group: number;
  /** Its build's highest format version, if `max_format_version` has lowered `max`. */
  unheld?: number;
}

/** A server's description of itself. */
export interface Hello {
  member: PoolMember;
  /** The `host:port` on which it accepts calls. */
  address: string;
  /** Its `bootstrap_expect`. */
  ownExpect: number;
  /** Its group's first configuration; null if it does not know that. */
  first: Configuration | null;
  /** "empty": no Raft state. "begun": only the first configuration, with no election yet. "working": anything more. */
  state: "empty" | "begun" | "working";
  configuration: Configuration;
  /** The sorted ids in its bootstrap promise. */
  knows: readonly string[];
  /** From an empty server: the ids of the servers that answer its calls. */
  reached?: readonly string[];
  /** Its cluster id; "" if unknown. */
  cluster: string;
  /** As `BootstrapState.proposal`. */
  proposal: string;
  /** It runs with `-dev` and wants no vote, but counts towards `bootstrap_expect`. */
  isDev: boolean;
  /** Its log has an entry from a leader. */
  hasHadLeader: boolean;
  levels: ReportedFormats;
}

/** True if the server has `read_replica`. */
export const isReadReplica = ({ server }: PoolMember): boolean => server?.meta["read_replica"] === "true";

const where =
  (holds: (value: unknown) => boolean): Validator<unknown> =>
  (value) =>
    holds(value) ? null : "";
const name = where((value) => typeof value === "string" && value !== "");

const helloForm = record<Omit<Hello, "isDev" | "hasHadLeader">>({
  member: record<PoolMember>({
    name,
    id: where((id) => typeof id === "string" && isUuid(id)),
    address: name,
    datacenter: name,
    // A server always reports itself as alive.
    status: where((status) => status === "alive"),
    server: nullable(record({ port: integer, meta: map(text) })),
  }),
  address: text,
  ownExpect: integer,
  first: nullable(where(isConfiguration)),
  state: where((state) => state === "empty" || state === "begun" || state === "working"),
  configuration: where((said) => isConfiguration(said) || sameData(said, NO_SERVERS)),
  knows: list(text),
  reached: optional(list(text)),
  cluster: text,
  proposal: text,
  levels: record<ReportedFormats>({
    min: integer,
    max: integer,
    life: text,
    group: integer,
    unheld: optional(integer),
  }),
});

/** Validates a received `Hello`. */
export const isHello = (hello: unknown): hello is Hello => helloForm(hello as Hello) === null;
