// Moves an upgraded group to the newest level (`LEVELS` in version.ts), once its servers and its witness support that
// and no `max_format_version` holds it. After that, older versions can no longer take part.
import type { AgentConfig } from "../../config/config-types.ts";
import type { FormatHoldUp } from "../../types/format-hold-up.ts";
import type { Timers } from "../../host/timers.ts";
import type { ServerOptions } from "../../server/server-options.ts";
import type { Server } from "../../server/server.ts";
import { CLUSTER_ID_LEVEL, FLOOR_LEVEL, LEVELS } from "../../version.ts";
import type { LanPools } from "../pool/choose-lan-pool.ts";
import type { ServerCluster } from "./server-cluster.ts";
import type { Hello, SpokenLevels } from "./server-hello.ts";

/** Marks a server with a hold. That then lasts while the server is down, even if autopilot has removed it. */
export const HOLD_TAG = "format_hold";

/** Each question to a witness is a billed request. */
const ASK_WITNESS_MS = 20_000;

/** The dependencies of `GroupLevel`. */
export interface GroupLevelOptions extends Pick<ServerOptions, "log"> {
  readonly config: AgentConfig;
  readonly timers: Timers;
  readonly server: Server;
  readonly lan: LanPools;
  readonly cluster: ServerCluster;
  /** After a restart the server may have another version. */
  readonly bootId: string;
  /** As `WitnessEnlistment.level`. */
  witnessLevel(address: string): Promise<number | null>;
}

/** Raises the level while this server leads. */
export class GroupLevel {
  /** This server's `max_format_version`, or 0. */
  limit: number;
  readonly #options: GroupLevelOptions;
  /** The answers in the last round of polling. */
  #answers: ReadonlyMap<string, Hello> = new Map();
  #witness: { askedMs: number; level: number | null } = { askedMs: -Infinity, level: null };
  #warnedLimit = 0;

  constructor(options: GroupLevelOptions) {
    this.#options = options;
    this.limit = options.config.maxFormatVersion;
  }

  /** This server's report. A limit below the group's level keeps the group where it is. */
  get own(): SpokenLevels {
    const { bootId, server } = this.#options;
    const own = { ...LEVELS, life: bootId, group: server.state.level };
    const max = this.limit > 0 ? Math.max(this.limit, FLOOR_LEVEL, own.group) : own.max;
    return max < own.max ? { ...own, max, unheld: own.max } : own;
  }

  /** The level that a server must support to join the group. */
  get needed(): number {
    return this.#options.cluster.isInLog ? CLUSTER_ID_LEVEL : FLOOR_LEVEL;
  }

  /** On the leader: who keeps the group from the newest level, as of the last round of polling. */
  get holdUps(): FormatHoldUp[] {
    const { server, cluster, lan } = this.#options;
    if (cluster.isInLog) return [];
    const found = new Map<string, FormatHoldUp>();
    for (const { id, address, witness: Witness = false } of server.group.servers) {
      const Cause = Witness ? this.#witnessCause : this.#causeAt(id);
      if (Cause !== null) found.set(id, { Name: server.group.nameOf(id) || address, Witness, Cause });
    }
    for (const { name: Name, status, tags } of lan.serverMembers)
      if (status !== "left" && HOLD_TAG in tags) found.set(tags["id"]!, { Name, Witness: false, Cause: "setting" });
    return [...found.values()];
  }

  get #witnessCause(): FormatHoldUp["Cause"] | null {
    const { level } = this.#witness;
    return level === null ? "silent" : level < CLUSTER_ID_LEVEL ? "version" : null;
  }

  #causeAt(id: string): FormatHoldUp["Cause"] | null {
    const { server, cluster } = this.#options;
    const said = id === server.raft.id ? { levels: this.own, cluster: cluster.value } : this.#answers.get(id);
    // A silent read replica holds nothing up. If it returns too old, it says so, and no quorum needs it.
    if (said === undefined) return server.group.isReadReplica(id) ? null : "silent";
    const { max, unheld = max } = said.levels;
    if (max < CLUSTER_ID_LEVEL) return unheld < CLUSTER_ID_LEVEL ? "version" : "setting";
    // It could not learn the ID afterwards.
    return said.cluster === "" || said.cluster !== cluster.value ? "silent" : null;
  }

  /**
   * Handles the answers from one round of polling. The level rises once every server has reported the higher level
   * twice without restarting in between. This proves that they all supported it at the same moment.
   */
  async heard(answers: ReadonlyMap<string, Hello>): Promise<void> {
    const { server, cluster, log } = this.#options;
    const before = this.#answers;
    this.#answers = answers;
    this.#warnIfTooLate();
    // After a recovery the leader is alone until the survivors rejoin, and their versions are unknown.
    if (!server.leading || cluster.isInLog || server.writes.isReadOnly || server.group.recovery.isReadmitting) return;
    this.#askWitness();
    const isProven = server.group.servers.every(
      ({ id }) => answers.get(id)?.levels.life === before.get(id)?.levels.life,
    );
    if (!isProven || this.holdUps.length > 0) return;
    // If this leader fails in between, the next one finds the ID in the log, and writes the level.
    await server.group.change({ kind: "name", id: cluster.value });
    await server.write({ type: "level.set", level: CLUSTER_ID_LEVEL });
    log(
      "info",
      "the group has moved to a higher format version: its servers can no longer be downgraded to a release that lacks it",
      { level: CLUSTER_ID_LEVEL },
    );
  }

  #askWitness(): void {
    const { server, timers, witnessLevel } = this.#options;
    const witness = server.group.servers.find((each) => each.witness === true);
    if (witness === undefined || timers.now < this.#witness.askedMs + ASK_WITNESS_MS) return;
    this.#witness.askedMs = timers.now;
    void witnessLevel(witness.address).then((level) => (this.#witness.level = level));
  }

  #warnIfTooLate(): void {
    const { server, log } = this.#options;
    const { level } = server.state;
    if (this.limit === 0 || Math.max(this.limit, FLOOR_LEVEL) >= level || this.#warnedLimit === this.limit) return;
    this.#warnedLimit = this.limit;
    log(
      "warn",
      `max_format_version is ${this.limit}, but the servers already use format version ${level}, which never decreases`,
    );
  }
}
