// What kind of host an agent runs on. A Durable Object differs from a machine in several ways that happen to come
// together. Code that must behave differently asks for the one that it means, and never whether this is a Worker.
// For example, the journal asks `mayPause` before it splits a large write, and `sleeps` before it sets a timer.
//
// This is the only place that draws conclusions from the presence of `tables`, `alarmAt`, `anchor` and `memory`. Code
// that needs one of them for itself just uses it, as in `platform.tables?.table("events")`.
import type { Platform } from "../platform.ts";

const MIB = 1024 * 1024;

/**
 * The limits that are lower where memory is short. A pair has the limit for all ACL tokens together, and that for each.
 */
export interface HostLimits {
  /** Long reads, and long replies, that are worked on at a time. */
  readonly runningLists: readonly [number, number];
  readonly runningBodies: readonly [number, number];
  /** Long replies that are held whole, and those that are streamed. */
  readonly heldBodies: readonly [number, number];
  readonly heldStreams: readonly [number, number];
  /** The bytes of answers that may wait for the reader of one stream. */
  readonly unreadBytes: number;
}

/** The traits of one host. A Durable Object has all but `mayPause`, and an ordinary process has only that. */
export interface HostTraits {
  /**
   * An idle agent is dropped from memory, and starts again at the next request or alarm. So it saves a change at once,
   * becomes the leader at every start, and cannot take a late timer for a stall. Each wake-up is billed.
   */
  readonly sleeps: boolean;
  /** The store's rows are in `tables`. It has no snapshot files, and a restore replaces its rows in place. */
  readonly storesRows: boolean;
  /** Each row that is read or written costs money. */
  readonly billsRows: boolean;
  /** False if work must end in the turn in which it began, because the agent might be evicted before the next. */
  readonly mayPause: boolean;
  /** The server is its whole datacenter. There are no other servers to call, or to get a snapshot from. */
  readonly isOnlyServer: boolean;
  /** The platform takes the requests and keeps the secrets. The agent has no address, no ports and no files. */
  readonly isHosted: boolean;
  /** Client agents attach over WebSockets, in place of gossip. Callers come from anywhere, not from this machine. */
  readonly isHub: boolean;
  /** A few large answers could fill the memory, so their sizes are measured instead of estimated. */
  readonly isShortOfMemory: boolean;
  readonly limits: HostLimits;
}

const MACHINE_LIMITS: HostLimits = {
  runningLists: [8, 4],
  runningBodies: [8, 4],
  heldBodies: [Infinity, Infinity],
  heldStreams: [256, 128],
  unreadBytes: 4 * MIB,
};
const SHORT_LIMITS: HostLimits = {
  runningLists: [1, 1],
  runningBodies: [2, 2],
  heldBodies: [12, 10],
  heldStreams: [32, 24],
  unreadBytes: MIB / 2,
};

/** The members of a platform from which its traits follow. */
export type TraitSource = Pick<Platform, "tables" | "alarmAt" | "anchor" | "memory">;

const known = new WeakMap<TraitSource, HostTraits>();

/** The traits of a platform. They are fixed when they are first asked for, which is when its agent is made. */
export const traitsOf = (platform: TraitSource): HostTraits => known.getOrInsertComputed(platform, derive);

function derive({ tables, alarmAt, anchor, memory }: TraitSource): HostTraits {
  const hasTables = tables !== undefined;
  return {
    sleeps: alarmAt !== undefined,
    storesRows: hasTables,
    billsRows: hasTables,
    mayPause: !hasTables,
    isOnlyServer: hasTables,
    isHosted: hasTables,
    isHub: anchor !== undefined,
    isShortOfMemory: memory !== undefined,
    limits: memory === undefined ? MACHINE_LIMITS : SHORT_LIMITS,
  };
}
