// The leader's in-memory state: timers of sessions and heartbeats, lock delays, the sweep of overdue keys, tombstone
// reaping and waiting coordinates. It tracks the store's changes and is cleared when leadership is lost.
import { StoredTimes } from "../../host/stored-times.ts";
import type { Timers } from "../../host/timers.ts";
import { traitsOf } from "../../host/traits.ts";
import type { Platform } from "../../platform.ts";
import type { Change } from "../../state/change.ts";
import type { Command } from "../../state/command.ts";
import { releasedLocks } from "../../state/lock-delay-rules.ts";
import type { StateStore } from "../../state/store.ts";
import { lockDelays } from "../../state/tables/lock-delays.ts";
import { SESSIONS_TOPIC } from "../../state/tables/sessions.ts";
import type { Counter, Sample } from "../../util/metric-instruments.ts";
import type { ServerPart } from "../server-part.ts";
import { CoordinateBatches } from "./coordinate-batches.ts";
import { DeferredSessions } from "./deferred-sessions.ts";
import { ExpirySweeper } from "./expiry-sweeper.ts";
import { HeartbeatTimers } from "./heartbeat-timers.ts";
import { LockDelays } from "./lock-delays.ts";
import { RecordedLockDelays } from "./recorded-lock-delays.ts";
import { SessionTimers } from "./session-timers.ts";
import { TombstoneReaper } from "./tombstone-reaper.ts";

/** The server that leads. */
export interface LeaderHost {
  readonly platform: Pick<Platform, "now" | "wall" | "tables">;
  readonly timers: Timers;
  readonly instruments: { readonly sessionExpiry: Sample; readonly expiredKeys: Counter };
  readonly server: {
    readonly state: StateStore;
    readonly writes: { propose(command: Command, reason: string, startedMs: number, sample: Sample): unknown };
    write(command: Command, reason?: string): Promise<unknown>;
  };
}

/** The part that expires sessions, keys and tombstones. */
export class LeaderDuties implements ServerPart {
  readonly #host: LeaderHost;
  readonly sessions: SessionTimers;
  readonly #heartbeats: HeartbeatTimers;
  readonly #lockDelays: LockDelays;
  readonly #recordedDelays: RecordedLockDelays;
  readonly coordinates: CoordinateBatches;
  readonly #reaper: TombstoneReaper;
  readonly #sweeper: ExpirySweeper;
  /** For the results of writes with an idempotency key. */
  readonly #resultSweeper: ExpirySweeper;
  /** Null unless the server sleeps. */
  readonly #deferred: DeferredSessions | null;
  #leading = false;

  constructor(host: LeaderHost) {
    this.#host = host;
    const { platform, server, instruments } = host;
    const ends = StoredTimes.of(platform, "session-ends");
    // The sessions of a frozen store do not expire. Their timers restart when it accepts writes again.
    const expire = async (id: string): Promise<unknown> =>
      server.state.isFrozen ||
      server.writes.propose(
        { type: server.state.session(id).value?.StrictTTL === true ? "session.expire" : "session.destroy", id },
        "session expired",
        platform.now(),
        instruments.sessionExpiry,
      );
    this.sessions = new SessionTimers(host.timers, expire, ends);
    const times = StoredTimes.of(platform, "session-first-end");
    this.#deferred =
      times &&
      new DeferredSessions({
        times,
        timers: host.timers,
        index: () => server.state.topicIndex(SESSIONS_TOPIC),
        resume: () => this.#resumeSessions(),
        running: () => ({ count: server.state.sessions().value.length, firstAt: this.sessions.firstAt }),
      });
    this.sessions.beforeReading = () => this.#deferred?.resume();
    this.#heartbeats = new HeartbeatTimers(host);
    this.#lockDelays = new LockDelays(StoredTimes.of(platform, "lock-delays"));
    this.#recordedDelays = new RecordedLockDelays(platform, host.timers, (command) => server.write(command));
    this.coordinates = new CoordinateBatches(host);
    this.#reaper = new TombstoneReaper({
      times: StoredTimes.of(platform, "tombstone-ages"),
      timers: host.timers,
      now: () => platform.now(),
      tombstones: () => server.state.tombstones(),
      reap: (index, limit) => server.write({ type: "tombstone.reap", index, limit }),
    });
    const clocks = { timers: host.timers, sleeps: traitsOf(platform).sleeps, wall: () => platform.wall() };
    this.#resultSweeper = new ExpirySweeper({
      ...clocks,
      firstDeadlineMs: () => server.state.firstResultDeadlineMs,
      sweep: (limit) => server.write({ type: "idempotency.expire", limit }),
    });
    this.#sweeper = new ExpirySweeper({
      ...clocks,
      firstDeadlineMs: () => (server.state.isFrozen ? Infinity : server.state.kvFirstDeadlineMs),
      sweep: async (limit) =>
        instruments.expiredKeys.add(Number(await server.write({ type: "kv.expire", limit }, "key expired"))),
    });
  }

  led(): void {
    this.#leading = true;
    this.sessions.clear();
    if (this.#deferred === null) this.#resumeSessions();
    else this.#deferred.start();
    this.#heartbeats.start();
    this.#reaper.start();
    this.#sweeper.schedule();
    this.#resultSweeper.schedule();
    this.#recordedDelays.reset(this.#host.server.state.lockDelays());
  }

  /** True while `key` may not be locked, because its last holder's session has ended. */
  isLockDelayed(key: string): boolean {
    const { platform, server } = this.#host;
    // A restore can bring back a holder, which must not be refused.
    if (this.#recordedDelays.has(key)) return server.state.kvGet(key).value?.Session === undefined;
    return this.#lockDelays.delayed(key, platform.now());
  }

  /** Restarts the TTL of a heartbeat check without the log. False if only a write can keep the check. */
  renewHeartbeat(node: string, checkId: string): boolean {
    return this.#leading && this.#heartbeats.renew(node, checkId);
  }

  /**
   * The result of a write with an idempotency key is kept even if the write has changed nothing, so it needs a sweep.
   */
  commandDone(): void {
    if (this.#leading) this.#resultSweeper.schedule();
  }

  #resumeSessions(): void {
    const now = this.#host.platform.now();
    for (const session of this.#host.server.state.sessions().value) this.sessions.resume(session, now);
  }

  fenceMoved(hasFrozenOrThawed: boolean): void {
    if (hasFrozenOrThawed) this.restored();
  }

  /** Restarts the TTL of every session and heartbeat. The deadlines of keys stay. */
  restored(): void {
    if (!this.#leading) return;
    this.sessions.restart(this.#host.server.state.sessions().value);
    this.#deferred?.restarted();
    this.#heartbeats.restart();
    this.#recordedDelays.reset(this.#host.server.state.lockDelays());
    this.#sweeper.schedule();
  }

  lost(): void {
    this.#leading = false;
    this.sessions.clear();
    this.#deferred?.stop();
    this.#heartbeats.stop();
    this.#lockDelays.clear();
    this.#recordedDelays.reset([]);
    this.coordinates.clear();
    this.#reaper.stop();
    this.#sweeper.stop();
    this.#resultSweeper.stop();
  }

  /** Updates timers and lock delays after an entry is applied. */
  changed(changes: readonly Change[]): void {
    if (!this.#leading) return;
    this.#reaper.changed();
    this.#sweeper.schedule();
    let ended = false;
    for (const change of changes) {
      if (change.table === "lockDelays" && change.before === null) this.#recordedDelays.add(change.after!);
      if (change.table === "checks") this.#heartbeats.changed(change.before, change.after);
      if (change.table !== "sessions") continue;
      this.#deferred?.changed();
      if (change.after !== null) this.sessions.renew(change.after);
      else if (change.before !== null) {
        ended = true;
        this.sessions.remove(change.before.ID);
      }
    }
    if (ended && this.#host.server.state.formatVersion < lockDelays.formatVersion)
      this.#lockDelays.note(releasedLocks(changes), this.#host.platform.now());
  }
}
