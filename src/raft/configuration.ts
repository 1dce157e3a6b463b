// Group membership (thesis chapter 4). One server changes at a time, so the majorities of consecutive configurations
// always overlap. A configuration takes effect when its entry is appended, committed or not. Truncating the entry
// restores the previous configuration.
import { assert } from "../util/assert.ts";
import { text, utf8 } from "../util/bytes.ts";
import type { Configuration, ConfigurationChange, GroupServer } from "./types.ts";

/** The empty configuration, used before bootstrap. */
export const NO_SERVERS: Configuration = { servers: [] };

/** Strips other fields, so that equal configurations have equal bytes. */
const plain = ({ id, address, voter, witness }: GroupServer): GroupServer =>
  witness === true ? { id, address, voter, witness } : { id, address, voter };

/** Sorts the servers by id. @throws AssertionError if an id is empty or duplicated. */
export function makeConfiguration(servers: readonly GroupServer[], cluster?: string): Configuration {
  const sorted = servers.map(plain);
  sorted.sort((a, b) => (a.id < b.id ? -1 : 1));
  sorted.forEach((server, i) => assert(server.id !== "" && server.id !== sorted[i - 1]?.id, "server ids must differ"));
  return cluster === undefined ? { servers: sorted } : { servers: sorted, cluster };
}

/** Encodes the data of a `config` entry, deterministically. */
export function encodeConfiguration({ servers, cluster }: Configuration): Uint8Array<ArrayBuffer> {
  return utf8(JSON.stringify({ servers: servers.map(plain), cluster }));
}

/** The inverse of `encodeConfiguration`. Returns null if the bytes are malformed. */
export function decodeConfiguration(bytes: Uint8Array): Configuration | null {
  let value: unknown;
  try {
    value = JSON.parse(text(bytes));
  } catch {
    return null;
  }
  return isConfiguration(value) ? makeConfiguration(value.servers, value.cluster) : null;
}

/** True if an untrusted value is a configuration with at least one voter. */
export function isConfiguration(value: unknown): value is Configuration {
  if (typeof value !== "object" || value === null) return false;
  const { servers, cluster } = value as { servers?: unknown; cluster?: unknown };
  if (!Array.isArray(servers) || cluster === "" || !(cluster === undefined || typeof cluster === "string"))
    return false;
  const ids = new Set<string>();
  let voters = 0;
  for (const server of servers as unknown[]) {
    if (typeof server !== "object" || server === null) return false;
    const { id, address, voter, witness } = server as Record<string, unknown>;
    if (typeof id !== "string" || id === "" || typeof address !== "string" || typeof voter !== "boolean") return false;
    if (witness !== undefined && witness !== true) return false;
    if (ids.has(id)) return false;
    ids.add(id);
    if (voter) voters += 1;
  }
  return voters > 0;
}

/** Finds a server by id. */
export function findServer(configuration: Configuration, id: string): GroupServer | undefined {
  return configuration.servers.find((server) => server.id === id);
}

export function isVoter(configuration: Configuration, id: string): boolean {
  return findServer(configuration, id)?.voter === true;
}

/** True if the configuration lists this server as a witness. */
export function isWitness(configuration: Configuration, id: string): boolean {
  return findServer(configuration, id)?.witness === true;
}

/** Applies one change. Returns null if it has no effect, or leaves no voter other than witnesses. */
export function applyChange(configuration: Configuration, change: ConfigurationChange): Configuration | null {
  const { servers, cluster } = configuration;
  const server = findServer(configuration, change.id);
  const others = servers.filter((other) => other !== server);
  const changed = (next: readonly GroupServer[]): Configuration | null =>
    next.some((one) => one.voter && one.witness !== true) ? makeConfiguration(next, cluster) : null;
  switch (change.kind) {
    case "add":
      if (change.id === "" || server?.address === change.address) return null;
      // An address change does not affect whether the server is a witness.
      return changed([...others, { voter: false, ...(server ?? asAdded(change)), address: change.address }]);
    case "promote":
      return server === undefined || server.voter ? null : changed([...others, { ...server, voter: true }]);
    case "demote":
      return server === undefined || !server.voter ? null : changed([...others, { ...server, voter: false }]);
    case "remove":
      return server === undefined ? null : changed(others);
    case "name":
      return cluster !== undefined || change.id === "" ? null : makeConfiguration(servers, change.id);
    default:
      return null;
  }
}

const asAdded = ({ id, witness }: { id: string; witness?: true }): Pick<GroupServer, "id" | "witness"> =>
  witness === true ? { id, witness } : { id };

/** A configuration and the index of the entry it came from (0: bootstrap has not happened). */
export interface PlacedConfiguration {
  configuration: Configuration;
  index: number;
}

/**
 * The configurations in the in-memory log, oldest first. Invariants: (1) indexes increase; (2) the first is empty, or
 * at or before the newest snapshot; (3) the last is the active one.
 */
export class ConfigurationHistory {
  #placed: PlacedConfiguration[];
  /** The active configuration's voters, cached because every commit needs them. */
  #voters: readonly string[] = [];

  constructor(first: PlacedConfiguration) {
    this.#placed = [first];
    this.#derive();
  }

  /** The active configuration. */
  get current(): Configuration {
    return this.#placed[this.#placed.length - 1]!.configuration;
  }

  /** The log index of the active configuration. */
  get index(): number {
    return this.#placed[this.#placed.length - 1]!.index;
  }

  /** The ids of the current voters, sorted. */
  get voters(): readonly string[] {
    return this.#voters;
  }

  /** The configuration as of `index`. */
  at(index: number): PlacedConfiguration {
    let found = this.#placed[0]!;
    for (const placed of this.#placed) if (placed.index <= index) found = placed;
    return found;
  }

  append(configuration: Configuration, index: number): void {
    assert(index > this.index, "configurations must be appended in log order");
    this.#placed.push({ configuration, index });
    this.#derive();
  }

  /** Rolls back configurations at or after index `from`. Returns true if the active one changed. */
  truncate(from: number): boolean {
    const before = this.#placed.length;
    while (this.#placed.length > 1 && this.index >= from) this.#placed.pop();
    assert(this.index < from, "cannot truncate the first configuration, which is committed");
    this.#derive();
    return this.#placed.length !== before;
  }

  /** Discards configurations that were superseded at or before `index`. */
  compact(index: number): void {
    const first = this.at(index);
    this.#placed = this.#placed.filter((placed) => placed.index >= first.index);
  }

  /** Replaces the history with a snapshot's configuration. */
  reset(first: PlacedConfiguration): void {
    this.#placed = [first];
    this.#derive();
  }

  #derive(): void {
    this.#voters = this.current.servers.filter((server) => server.voter).map((server) => server.id);
  }
}
