// Raises the group's level (`LEVELS` in version.ts) to what the leader's configuration needs, once every server
// supports it. The level rises through a log entry. After that, older servers can no longer take part.
// Any server can prevent that with `max_format_version`.
import type { AgentConfig } from "../../config/config-types.ts";
import type { Server } from "../../server/server.ts";
import { type Levels, LEVELS } from "../../version.ts";

/** The levels that a server reports. Version 0.1.0 reports none, and supports level 1. */
export interface SpokenLevels extends Levels {
  /** The boot ID, under the name that servers exchange. After a restart the server may have another version. */
  life: string;
  /** The current level of its group. */
  group: number;
  /** Its build's highest level, if `max_format_version` has lowered `max`. Older leaders obey `max` too. */
  unheld?: number;
}

const RELEASED: SpokenLevels = { min: 1, max: 1, life: "", group: 1 };

/** Reads a server's report. A missing or malformed one means version 0.1.0. */
export function spokenLevels(said: unknown): SpokenLevels {
  if (typeof said !== "object" || said === null) return RELEASED;
  const { min, max, life, group, unheld = max } = said as Partial<SpokenLevels>;
  const isWhole = [min, max, group, unheld].every((level) => Number.isSafeInteger(level)) && typeof life === "string";
  return isWhole ? (said as SpokenLevels) : RELEASED;
}

/** The level that a server's configuration needs. */
export const wantedLevel = (config: AgentConfig): number => (config.acl.enabled ? 2 : LEVELS.usual);

/** A server that keeps the level from rising. */
export interface LevelObstacle {
  readonly id: string;
  /** It answers, but does not support the level. Otherwise it is silent. */
  readonly isOlder: boolean;
}

/** A server whose `max_format_version` allows no more than this level. */
export interface LevelHold {
  readonly id: string;
  readonly level: number;
}

/** What needs a level. The log shows it. */
export interface LevelNeed {
  readonly level: number;
  readonly feature: string;
  /** That of the token of a client's write. */
  readonly accessor?: string;
}

const highest = (needs: readonly LevelNeed[]): number => needs.reduce((most, { level }) => Math.max(most, level), 1);

/** Raises the level while this server leads. */
export class GroupLevel {
  /** This server's `max_format_version`, or 0. */
  limit = 0;
  #least = 0;
  readonly #server: Server;
  /** By feature. */
  readonly #wanted = new Map<string, LevelNeed>();
  readonly #bootId: string;
  readonly #log: (message: string, fields: Record<string, unknown>) => void;
  /** The run id that each server reported in the last round of polling. */
  #bootIds: ReadonlyMap<string, string> = new Map();
  /** The highest level proposed. A joining server must support it, even if it is not applied yet. */
  #proposed = 1;
  #announced = 0;
  #obstacle: LevelObstacle | null = null;
  #othersHold: LevelHold | null = null;
  /** The highest level that another server has reported for the group. */
  #reported = 1;
  /** The writes that wait for a level. */
  readonly #asking = new Set<LevelNeed>();

  constructor(
    server: Server,
    wanted: number,
    bootId: string,
    log: (message: string, fields: Record<string, unknown>) => void,
  ) {
    this.#server = server;
    this.want({ level: wanted, feature: "ACLs" });
    this.#bootId = bootId;
    this.#log = log;
  }

  /** Takes this server's settings. Returns false if they have not changed. */
  configure({ minFormatVersion: level, maxFormatVersion: limit }: AgentConfig): boolean {
    if (level === this.#least && limit === this.limit) return false;
    this.limit = limit;
    this.#least = level;
    const need = { level, feature: "min_format_version" };
    this.withdraw(need);
    this.want(need);
    return true;
  }

  /** Raises the target level. Called when a feature that needs this level is first used. */
  want(need: LevelNeed): void {
    if (need.level > (this.#wanted.get(need.feature)?.level ?? 1)) this.#wanted.set(need.feature, need);
  }

  /** Takes back a `want`. */
  withdraw({ feature }: LevelNeed): void {
    this.#wanted.delete(feature);
  }

  /** The features that still wait for their levels. */
  get waiting(): LevelNeed[] {
    return [...this.#wanted.values()].filter(({ level }) => level > this.#server.state.level);
  }

  /**
   * Like `want`, but only until the returned function is called, and never for a part of the way. So a write that is
   * refused leaves the level as it was.
   */
  ask(asked: LevelNeed): () => void {
    this.#asking.add(asked);
    return () => void this.#asking.delete(asked);
  }

  /** This server's own report. */
  get own(): SpokenLevels {
    const own = { min: LEVELS.min, max: LEVELS.max, life: this.#bootId, group: this.#server.state.level };
    // An older leader would turn away a new server that reports less than the group has reached.
    const max = Math.max(this.ownHold?.level ?? own.max, this.#reported);
    return max < own.max ? { ...own, max, unheld: own.max } : own;
  }

  /** Notes another server's report, also on a server that has no log yet. */
  note({ group }: SpokenLevels): void {
    this.#reported = Math.max(this.#reported, group);
  }

  /** This server's hold. A limit below the group's level keeps the group where it is. */
  get ownHold(): LevelHold | null {
    const { raft, state } = this.#server;
    return this.limit > 0 ? { id: raft.id, level: Math.max(this.limit, state.level) } : null;
  }

  /** The lowest hold that the last round of polling found. Each round makes a new object. */
  get othersHold(): LevelHold | null {
    return this.#othersHold;
  }

  /** The level that a server must support to join the group. */
  get needed(): number {
    return Math.max(this.#proposed, this.#server.state.level);
  }

  /** What the last round of polling found in the way of a higher level. Each round makes a new object. */
  get obstacle(): LevelObstacle | null {
    return this.#obstacle;
  }

  /** True if this server leads and needs a higher level. */
  get isDue(): boolean {
    return this.#server.leading && this.waiting.length > 0;
  }

  /**
   * Handles the reports from one round of polling. The level rises once every server has reported the higher level
   * twice without restarting in between. This proves that they all supported it at the same moment.
   */
  async heard(answers: ReadonlyMap<string, SpokenLevels>): Promise<void> {
    const before = this.#bootIds;
    this.#bootIds = new Map([...answers].map(([id, { life }]) => [id, life]));
    const { raft, leading, state, group } = this.#server;
    // After a recovery the leader is alone until the survivors rejoin, and their versions are unknown.
    if (!leading || group.recovery.isReadmitting) return;
    this.#othersHold = this.#lowestHold(answers);
    // A need beyond a hold moves the group no part of the way.
    const allowed = Math.min(this.ownHold?.level ?? Infinity, this.#othersHold?.level ?? Infinity);
    const wants = this.waiting.filter((need) => need.level <= allowed);
    const asks = [...this.#asking].filter((need) => need.level <= allowed);
    const wanted = highest(wants);
    const asked = highest(asks);
    let supported = Math.max(wanted, asked);
    let isProven = true;
    this.#obstacle = null;
    for (const { id, witness } of raft.configuration.servers) {
      // A witness stores entries without reading them.
      if (witness === true || id === raft.id) continue;
      const answer = answers.get(id);
      // A silent read replica holds nothing up. If it returns too old, it says so, and no quorum needs it.
      if (answer === undefined && group.isReadReplica(id)) continue;
      if (answer === undefined) this.#obstacle ??= { id, isOlder: false };
      else if (answer.max < supported) {
        this.#obstacle = { id, isOlder: true };
        supported = answer.max;
      }
      isProven &&= answer !== undefined && before.get(id) === answer.life;
    }
    const level = Math.max(Math.min(wanted, supported), asked <= supported ? asked : 1);
    if (!isProven || level <= state.level) return;
    this.#proposed = level;
    await this.#server.write({ type: "level.set", level });
    // Rounds that overlap propose the same level.
    if (level <= this.#announced) return;
    this.#announced = level;
    const needs = [...wants, ...asks];
    const cause = needs.find((need) => need.level === level) ?? needs.find((need) => need.level > level);
    this.#log(
      "the group has moved to a higher format version: its servers can no longer be downgraded to a release that lacks it",
      { ...cause, level },
    );
  }

  #lowestHold(answers: ReadonlyMap<string, SpokenLevels>): LevelHold | null {
    let lowest: LevelHold | null = null;
    for (const { id } of this.#server.raft.configuration.servers) {
      const answer = answers.get(id);
      if (answer?.unheld !== undefined && answer.max < (lowest?.level ?? Infinity)) lowest = { id, level: answer.max };
    }
    return lowest;
  }
}
