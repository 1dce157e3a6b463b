// The version of this build, and the levels that it supports.
import { OperationalError } from "./types/error.ts";

/** Defined by the bundlers (scripts/build-commit.ts), and in a clone by agent.ts. */
declare const PROCONSUL_COMMIT: string | undefined;

/** Proconsul's own version. */
export const VERSION = "0.8.0-dev";
/** The short hash of the commit, with ".modified" if the build had other changes. Empty if it is unknown. */
export const COMMIT: string = typeof PROCONSUL_COMMIT === "string" ? PROCONSUL_COMMIT : "";
/** The version, with the commit as SemVer's build metadata: "0.3.0+1a2b3c4d". */
export const BUILD: string = COMMIT === "" ? VERSION : `${VERSION}+${COMMIT}`;
/** The Consul version whose interfaces this build implements. Reported to clients as Consul's version. */
export const CONSUL_VERSION = "1.22.0";

/** The range of levels that a build supports. */
export interface Levels {
  min: number;
  max: number;
}

/**
 * The levels that this build reads. A level defines the content of log entries and snapshots
 * (docs/operating/upgrading.md). Only tests write to this object.
 */
export const LEVELS: Levels = { min: 1, max: 6 };

/** Every supported release reads this level, so a leader moves its group there before it serves. */
export const FLOOR_LEVEL = 5;

/** From this level, the facts of `state/before-level-4.ts` have records of their own. */
export const RECORDS_LEVEL = 4;

/** From this level, keys can expire and be incremented. */
export const EXPIRY_LEVEL = 4;

/** From this level, a write with an idempotency key happens once. */
export const IDEMPOTENCY_LEVEL = 5;

/** From this level, a session can outlive its node. */
export const OUTLIVING_LEVEL = 5;

/** From this level, a session can have a strict TTL. */
export const STRICT_TTL_LEVEL = 6;

/** From this level, the history stores a large value once. Servers fetch each other's files. */
export const STORED_ONCE_LEVEL = 6;

/** From this level, Raft's configuration has the cluster's ID. Every rule that is newer than 0.7.0 starts here. */
export const CLUSTER_ID_LEVEL = 6;

/** Formats `LEVELS` for display and for tags. */
export const levelsText = (): string => `${LEVELS.min}-${LEVELS.max}`;

/**
 * The error for data from a newer version. It reveals none of the content.
 * @param what names the data, such as "an entry of the log"
 */
export function fromNewerVersion(what: string): OperationalError {
  return new OperationalError(
    "unsupported",
    `${what} was written by a newer version of Proconsul: upgrade this server, which runs ${BUILD}`,
  );
}

/** Returns `level` if this build can read it. @throws OperationalError otherwise. */
export function readableLevel(level: number, what: string): number {
  if (level > LEVELS.max) throw fromNewerVersion(what);
  return level;
}
