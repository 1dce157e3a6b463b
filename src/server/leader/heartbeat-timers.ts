// The leader's timers for checks of type "heartbeat". An instance that registers straight in the catalog has no agent
// to count its TTL, so the leader does. Each repeat of the registration is a heartbeat. See "Heartbeats in the catalog"
// in ../DESIGN.md.
import { StoredTimes } from "../../host/stored-times.ts";
import type { Timers } from "../../host/timers.ts";
import type { Platform } from "../../platform.ts";
import type { Command } from "../../state/command.ts";
import type { StoreTxnOperation } from "../../state/commands/txn.ts";
import { keyOf } from "../../state/row-key.ts";
import type { StateStore } from "../../state/store.ts";
import { isHeartbeat } from "../../state/tables/checks.ts";
import type { HealthCheck } from "../../types/records.ts";
import { nsPerMs, parseDuration } from "../../util/duration.ts";
import { RenewedTimers } from "./renewed-timers.ts";

/**
 * A server that sleeps stores its deadlines. It adds this share of the TTL to each, so that not every heartbeat writes
 * a row.
 */
const SLACK_SHARE = 0.5;

/** The server that leads. */
export interface HeartbeatHost {
  readonly platform: Pick<Platform, "now" | "wall" | "tables">;
  readonly timers: Timers;
  readonly server: {
    readonly state: StateStore;
    write(command: Command, reason?: string): Promise<unknown>;
  };
}

/** Makes a silent check critical, and later removes its instance. */
export class HeartbeatTimers {
  readonly #host: HeartbeatHost;
  readonly #times: StoredTimes | null;
  readonly #running: RenewedTimers;
  /** The checks whose expiry is on its way through the log. */
  readonly #expiring = new Set<string>();

  constructor(host: HeartbeatHost) {
    this.#host = host;
    this.#times = StoredTimes.of(host.platform, "heartbeat-ends");
    this.#running = new RenewedTimers(host.timers, (key) => this.#expire(key), this.#times);
  }

  /** A new leader starts all times again. One that wakes resumes them, and leaves the catalog on storage. */
  start(): void {
    if (this.#times === null) return this.restart();
    const { now } = this.#host.timers;
    for (const [key, at] of this.#times.entries())
      if (!this.#running.resume(key, now, at)) this.#set(key, this.#check(key));
  }

  restart(): void {
    this.#running.removeAll();
    for (const check of this.#host.server.state.checksSnapshot("any")) this.changed(null, check);
  }

  stop(): void {
    this.#running.clear();
  }

  /** Follows a write of any check. */
  changed(before: HealthCheck | null, after: HealthCheck | null): void {
    const check = after !== null && isHeartbeat(after) ? after : before;
    if (check !== null && isHeartbeat(check)) this.#set(keyOf(check.Node, check.CheckID), after);
  }

  /** Starts a check's time again. False if it is missing or expiring, so that only a write can keep it. */
  renew(node: string, checkId: string): boolean {
    const key = keyOf(node, checkId);
    const check = this.#check(key);
    if (check !== null) this.#set(key, check);
    return check !== null && !this.#expiring.has(key);
  }

  #check(key: string): HealthCheck | null {
    const [node = "", checkId = ""] = key.split("\0");
    const check = this.#host.server.state.check(node, checkId).value;
    return check !== null && isHeartbeat(check) ? check : null;
  }

  #set(key: string, check: HealthCheck | null): void {
    const limitMs = check !== null && isHeartbeat(check) ? silenceMs(check) : 0;
    if (limitMs === 0) return this.#running.remove(key);
    const slackMs = this.#times === null ? 0 : limitMs * SLACK_SHARE;
    this.#running.renew(key, limitMs + slackMs, slackMs);
  }

  async #expire(key: string): Promise<void> {
    const { server } = this.#host;
    // The timers restart when a frozen store accepts writes again.
    if (server.state.isFrozen) return;
    const check = this.#check(key);
    if (check === null) return this.#running.remove(key);
    this.#expiring.add(key);
    try {
      await server.write({ type: "txn", operations: expiry(server.state, check) }, "TTL expired");
    } finally {
      this.#expiring.delete(key);
    }
  }
}

/** How long a check may stay as it is without a heartbeat. 0 means for ever. */
function silenceMs({ Status, Definition }: HealthCheck): number {
  const ttlMs = msOf(Definition["TTL"]);
  if (Status !== "critical" || ttlMs === 0) return ttlMs;
  const forgetMs = msOf(Definition["DeregisterCriticalServiceAfter"]);
  // An instance that says itself that it is critical must last until its next heartbeat.
  return forgetMs && Math.max(forgetMs, ttlMs);
}

/** Reads a duration of a `Definition`, which the store does not validate. */
function msOf(value: unknown): number {
  try {
    const ns = typeof value === "string" ? parseDuration(value) : Number(value);
    return ns > 0 && ns < Infinity ? ns / nsPerMs : 0;
  } catch {
    return 0;
  }
}

/** The operations compare the check's index, so that they undo no write that is ahead of them in the log. */
function expiry(state: StateStore, stored: HealthCheck): StoreTxnOperation[] {
  const { CreateIndex: _created, ModifyIndex: index, ...check } = stored;
  if (check.Status !== "critical")
    return [{ kind: "check", verb: "cas", check: { ...check, Status: "critical", Output: "TTL expired" }, index }];
  const operations: StoreTxnOperation[] = [{ kind: "check", verb: "delete-cas", check, index }];
  const service = state.instance(check.Node, check.ServiceID);
  if (service !== null) operations.push({ kind: "service", verb: "delete", service, index: 0 });
  return operations;
}
