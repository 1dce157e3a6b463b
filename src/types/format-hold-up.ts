// What the leader tells `doctor` about the format version.

/** A server or witness that keeps its datacenter from the newest format version. */
export interface FormatHoldUp {
  Name: string;
  Witness: boolean;
  /** It runs an older version, has `max_format_version`, or does not answer. */
  Cause: "version" | "setting" | "silent";
}
