// Moves an upgraded group to the newest format version (`FORMAT_VERSIONS` in version.ts), once its servers and its
// witness support that and no `max_format_version` holds it. After that, older versions can no longer take part.
import type { AgentConfig } from "../../config/config-types.ts";
import type { FormatHoldUp } from "../../types/format-hold-up.ts";
import type { Timers } from "../../host/timers.ts";
import type { ServerOptions } from "../../server/server-options.ts";
import type { Server } from "../../server/server.ts";
import { CLUSTER_ID_FORMAT, FLOOR_FORMAT, FORMAT_VERSIONS } from "../../version.ts";
import type { LanPools } from "../pool/choose-lan-pool.ts";
import type { ServerCluster } from "./server-cluster.ts";
import type { Hello, ReportedFormats } from "./server-hello.ts";

/** Marks a server with a hold. That then lasts while the server is down, even if autopilot has removed it. */
export const HOLD_TAG = "format_hold";

/** Each question to a witness is a billed request. */
const ASK_WITNESS_MS = 20_000;

/** The dependencies of `GroupFormat`. */
export interface GroupFormatOptions extends Pick<ServerOptions, "log"> {
  readonly config: AgentConfig;
  readonly timers: Timers;
  readonly server: Server;
  readonly lan: LanPools;
  readonly cluster: ServerCluster;
  /** After a restart the server may have another version. */
  readonly bootId: string;
  /** As `WitnessEnlistment.formatVersion`. */
  witnessFormatVersion(address: string): Promise<number | null>;
}

/** Raises the format version while this server leads. */
export class GroupFormat {
  /** This server's `max_format_version`, or 0. */
  limit: number;
  readonly #options: GroupFormatOptions;
  /** The answers in the last round of polling. */
  #answers: ReadonlyMap<string, Hello> = new Map();
  #witness: { askedMs: number; formatVersion: number | null } = { askedMs: -Infinity, formatVersion: null };
  #warnedLimit = 0;

  constructor(options: GroupFormatOptions) {
    this.#options = options;
    this.limit = options.config.maxFormatVersion;
  }

  /** This server's report. A limit below the group's format version keeps the group where it is. */
  get own(): ReportedFormats {
    const { bootId, server } = this.#options;
    const own = { ...FORMAT_VERSIONS, life: bootId, group: server.state.formatVersion };
    const max = this.limit > 0 ? Math.max(this.limit, own.group) : own.max;
    return max < own.max ? { ...own, max, unheld: own.max } : own;
  }

  /** The format version that a server must support to join the group. */
  get needed(): number {
    return this.#options.cluster.isInLog ? CLUSTER_ID_FORMAT : FLOOR_FORMAT;
  }

  /** On the leader: who keeps the group from the newest format version, as of the last round of polling. */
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
    const { formatVersion } = this.#witness;
    return formatVersion === null ? "silent" : formatVersion < CLUSTER_ID_FORMAT ? "version" : null;
  }

  #causeAt(id: string): FormatHoldUp["Cause"] | null {
    const { server, cluster } = this.#options;
    const said = id === server.raft.id ? { levels: this.own, cluster: cluster.value } : this.#answers.get(id);
    // A silent read replica holds nothing up. If it returns too old, it says so, and no quorum needs it.
    if (said === undefined) return server.group.isReadReplica(id) ? null : "silent";
    const { max, unheld = max } = said.levels;
    if (max < CLUSTER_ID_FORMAT) return unheld < CLUSTER_ID_FORMAT ? "version" : "setting";
    // It could not learn the ID afterwards.
    return said.cluster === "" || said.cluster !== cluster.value ? "silent" : null;
  }

  /**
   * Handles the answers from one round of polling. The format version rises once every server has reported the higher
   * format version twice without restarting in between. This proves that they all supported it at the same moment.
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
    // If this leader fails in between, the next one finds the ID in the log, and writes the format version.
    await server.group.change({ kind: "name", id: cluster.value });
    await server.write({ type: "level.set", level: CLUSTER_ID_FORMAT });
    log(
      "info",
      "the group has moved to a higher format version: its servers can no longer be downgraded to a release that lacks it",
      { level: CLUSTER_ID_FORMAT },
    );
  }

  #askWitness(): void {
    const { server, timers, witnessFormatVersion } = this.#options;
    const witness = server.group.servers.find((each) => each.witness === true);
    if (witness === undefined || timers.now < this.#witness.askedMs + ASK_WITNESS_MS) return;
    this.#witness.askedMs = timers.now;
    void witnessFormatVersion(witness.address).then((formatVersion) => (this.#witness.formatVersion = formatVersion));
  }

  #warnIfTooLate(): void {
    const { server, log } = this.#options;
    const { formatVersion } = server.state;
    if (this.limit === 0 || this.limit >= formatVersion || this.#warnedLimit === this.limit) return;
    this.#warnedLimit = this.limit;
    log(
      "warn",
      `max_format_version is ${this.limit}, but the servers already use format version ${formatVersion}, which never decreases`,
    );
  }
}
