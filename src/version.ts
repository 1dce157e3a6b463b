// The version of this build, and the format versions that it supports.
import { OperationalError } from "./types/error.ts";

/** Defined by the bundlers (scripts/build-commit.ts), and in a clone by agent.ts. */
declare const PROCONSUL_COMMIT: string | undefined;

/** Proconsul's own version. */
export const VERSION = "0.9.0-dev";
/** The short hash of the commit, with ".modified" if the build had other changes. Empty if it is unknown. */
export const COMMIT: string = typeof PROCONSUL_COMMIT === "string" ? PROCONSUL_COMMIT : "";
/** The version, with the commit as SemVer's build metadata: "0.3.0+1a2b3c4d". */
export const BUILD: string = COMMIT === "" ? VERSION : `${VERSION}+${COMMIT}`;
/** The Consul version whose interfaces this build implements. Reported to clients as Consul's version. */
export const CONSUL_VERSION = "1.22.0";

/** The range of format versions that a build supports. */
export interface FormatRange {
  min: number;
  max: number;
}

/**
 * The format versions that this build reads. A format version defines the content of log entries and snapshots
 * (docs/operating/upgrading.md). Only tests write to this object.
 */
export const FORMAT_VERSIONS: FormatRange = { min: 1, max: 6 };

/**
 * The lowest format version at which a group serves: a leader first moves its group up to it. A server of 0.8.0 may
 * keep the group from going higher.
 */
export const FLOOR_FORMAT = 5;

/**
 * The lowest `max_format_version` that counts. That setting holds a group at a format version, so that it can go back
 * to the last release. That release reads this one, so no lower value is needed.
 */
export const LOWEST_HOLD = 6;

/** From this format version, the facts of `state/before-format-4.ts` have records of their own. */
export const RECORDS_FORMAT = 4;

/** From this format version, keys can expire and be incremented. */
export const EXPIRY_FORMAT = 4;

/** From this format version, a write with an idempotency key happens once. */
export const IDEMPOTENCY_FORMAT = 5;

/** From this format version, a session can outlive its node. */
export const OUTLIVING_FORMAT = 5;

/** From this format version, a session can have a strict TTL. */
export const STRICT_TTL_FORMAT = 6;

/** From this format version, the history stores a large value once. Servers fetch each other's files. */
export const STORED_ONCE_FORMAT = 6;

/** From this format version, Raft's configuration has the cluster's ID. */
export const CLUSTER_ID_FORMAT = 6;

/** Formats `FORMAT_VERSIONS` for display and for tags. */
export const formatVersionsText = (): string => `${FORMAT_VERSIONS.min}-${FORMAT_VERSIONS.max}`;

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

/** Returns `formatVersion` if this build can read it. @throws OperationalError otherwise. */
export function readableFormat(formatVersion: number, what: string): number {
  if (formatVersion > FORMAT_VERSIONS.max) throw fromNewerVersion(what);
  return formatVersion;
}
