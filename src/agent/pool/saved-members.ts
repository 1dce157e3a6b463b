// Saves pool state to disk so that the agent can rejoin after a restart: known members, Lamport clocks, and whether it
// left. The file uses Serf's snapshot format, one line per member or clock, but is always rewritten in full.
import { LAMPORT_TIME_MAX } from "../../gossip/lamport.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { Blobs } from "../../platform.ts";
import { text, utf8 } from "../../util/bytes.ts";
import { VERSION } from "../../version.ts";
import type { Logger } from "../telemetry/logger.ts";

/** The saved state of a pool. */
export interface PoolMemory {
  /** Live members are tried before failed ones. */
  members: { name: string; address: string; isAlive: boolean }[];
  memberTime: number;
  eventTime: number;
  hasLeft: boolean;
  /** The version of Proconsul that wrote the file. Files of 0.8.0 and earlier have none. */
  version?: string;
}

/** The files of the two pools. */
export const SAVED_MEMBERS = { lan: "serf/local.snapshot", wan: "serf/remote.snapshot" } as const;

/** Minimum time between writes, which batches the changes of a large pool. */
const WRITE_INTERVAL_MS = 1000;
/** A larger file is written less often, so that a pool that keeps changing costs at most 32 KB/s. */
const BYTES_PER_MS = 32;
/**
 * The slower pace when only members have changed. One live address is enough to rejoin a large pool, so its saved list
 * may be old.
 */
const MEMBER_BYTES_PER_MS = 1;

/** Formats the saved state as text. */
export function formatMemory({ members, memberTime, eventTime, hasLeft, version }: PoolMemory): string {
  const lines = members.map(({ name, address, isAlive }) => `${isAlive ? "alive" : "failed"}: ${name} ${address}`);
  lines.push(`clock: ${memberTime}`, `event-clock: ${eventTime}`);
  if (hasLeft) lines.push("leave");
  if (version !== undefined) lines.push(`version: ${version}`);
  return `${lines.join("\n")}\n`;
}

/** Parses the saved state, skipping unrecognised lines. */
export function parseMemory(written: string): PoolMemory {
  const memory: PoolMemory = { members: [], memberTime: 0, eventTime: 0, hasLeft: false };
  for (const line of written.split("\n")) {
    // Names may contain spaces, but addresses may not.
    const member = /^(alive|failed): (.+) (\S+)$/.exec(line);
    const clock = member === null ? /^(clock|event-clock): (\d+)$/.exec(line) : null;
    if (member !== null) {
      const [, how, name, address] = member as unknown as [string, string, string, string];
      memory.members.push({ name, address, isAlive: how === "alive" });
    } else if (clock !== null) {
      const time = Math.min(Number(clock[2]), LAMPORT_TIME_MAX);
      if (clock[1] === "clock") memory.memberTime = time;
      else memory.eventTime = time;
    } else if (line === "leave") memory.hasLeft = true;
    else if (line.startsWith("version: ")) memory.version = line.slice("version: ".length);
  }
  return memory;
}

/** Dependencies of `SavedMembers`. */
export interface PoolSnapshotOptions {
  readonly blobs: Pick<Blobs, "read" | "write">;
  readonly name: string;
  readonly timers: Timers;
  readonly log: Logger;
  /** Returns the current state to save. */
  memory(): PoolMemory;
}

/** Keeps one pool's saved state up to date. */
export class SavedMembers {
  readonly #options: PoolSnapshotOptions;
  #timer: Timer | null = null;
  /** The timer was set for an event. */
  #hasEvent = false;
  #isStopped = false;
  #written = "";
  #writing: Promise<void> = Promise.resolve();

  constructor(options: PoolSnapshotOptions) {
    this.#options = options;
  }

  /** Loads the previous run's state, or null if there is none. @throws OperationalError if it cannot be read. */
  async load(): Promise<PoolMemory | null> {
    const bytes = await this.#options.blobs.read(this.#options.name);
    return bytes === null ? null : parseMemory(text(bytes));
  }

  /**
   * Schedules a write, because the state may have changed.
   * @param isEvent the event clock has moved. Until it is saved, a restart would deliver those events again.
   */
  touch(isEvent = false): void {
    const isPending = this.#timer?.pending === true;
    if (this.#isStopped || (isPending && (this.#hasEvent || !isEvent))) return;
    const { timers } = this.#options;
    const waitMs = Math.max(WRITE_INTERVAL_MS, this.#written.length / (isEvent ? BYTES_PER_MS : MEMBER_BYTES_PER_MS));
    const atMs = Math.min(timers.now + waitMs, isPending ? (this.#timer as Timer).at : Infinity);
    timers.cancel(this.#timer);
    this.#hasEvent = isEvent;
    this.#timer = timers.at(atMs, () => void this.flush());
  }

  /** Writes any changes now. A failure is only logged, since the agent can run without the file. */
  flush(): Promise<void> {
    this.#options.timers.cancel(this.#timer);
    const { blobs, name, log, memory } = this.#options;
    this.#writing = this.#writing.then(async () => {
      const lines = formatMemory({ ...memory(), version: VERSION });
      if (lines === this.#written) return;
      try {
        await blobs.write(name, utf8(lines));
        this.#written = lines;
      } catch (error) {
        log.error("failed to write the snapshot of members", { error });
      }
    });
    return this.#writing;
  }

  /** Cancels scheduled writes and waits for the write in progress. */
  stop(): Promise<void> {
    this.#isStopped = true;
    this.#options.timers.cancel(this.#timer);
    return this.#writing;
  }
}
