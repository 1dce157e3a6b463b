// A `-dev` server may vanish at any moment, so a quorum of steadier servers must not depend on it. Beside them it calls
// itself a read replica. A leader gives such a server no vote.
import type { AgentConfig } from "../../config/config-types.ts";
import type { MemberView, Tags } from "../../gossip/types.ts";
import type { Configuration } from "../../raft/types.ts";
import type { ServerPart } from "../../server/server-part.ts";
import { serverWithId } from "../pool/known-servers.ts";
import { DEV_TAG, READ_REPLICA_TAGS, RECONNECT_TIMEOUT_TAG } from "../pool/member-tags.ts";

/** The others soon forget one that has failed. Otherwise they would keep calling whatever starts at its address. */
const ABSTAINING_TAGS: Tags = { ...READ_REPLICA_TAGS, [RECONNECT_TIMEOUT_TAG]: "1m0s" };

/** Where a `-dev` server keeps its log. Other servers have no such tag. */
type DevLog = "memory" | "disk";

/** Ranks servers by their `dev` tag: the higher, the more likely to keep their data. */
export const steadiness = (tag: string | undefined): number => (tag === "memory" ? 0 : tag === "disk" ? 1 : 2);

/** The dependencies of `DevVote`. */
export interface DevVoteOptions {
  readonly config: Pick<AgentConfig, "nodeId" | "dataDir">;
  configuration(): Configuration;
  /** The servers of the LAN pool. */
  members(): readonly MemberView[];
  tagsChanged(): void;
}

/** Decides whether this `-dev` server wants a vote. */
export class DevVote implements ServerPart {
  /**
   * Set it before the pool starts if the server has no group yet, so that no other server counts it as an initial
   * server.
   */
  abstains = false;
  readonly #options: DevVoteOptions;
  readonly #log: DevLog;
  #hasStarted = false;

  constructor(options: DevVoteOptions) {
    this.#options = options;
    this.#log = options.config.dataDir === "" ? "memory" : "disk";
  }

  /** What it adds to the server's member tags. */
  get tags(): Tags {
    return { [DEV_TAG]: this.#log, ...(this.abstains && ABSTAINING_TAGS) };
  }

  started(): void {
    this.#hasStarted = true;
    this.groupChanged();
  }

  /** Also call it when a server changes in the pool. */
  groupChanged(): void {
    if (!this.#hasStarted || this.abstains !== this.#wantsVote()) return;
    this.abstains = !this.abstains;
    this.#options.tagsChanged();
  }

  #wantsVote(): boolean {
    const { config, configuration, members } = this.#options;
    const voters = configuration().servers.filter(({ voter, witness }) => voter && witness !== true);
    const isVoter = voters.some(({ id }) => id === config.nodeId);
    // Somebody may rely on the vote of a server with a disk, so it keeps one that it has.
    if (isVoter && this.#log === "disk") return true;
    const isSteadier = (id: string): boolean => {
      const member = serverWithId(members(), id);
      return member === null ? !isVoter : steadiness(member.tags[DEV_TAG]) > steadiness(this.#log);
    };
    return voters.length > 0 && !voters.some(({ id }) => isSteadier(id));
  }
}
