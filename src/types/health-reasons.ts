// Values of `Reason` in autopilot's replies. `doctor` of any version may compare them, so they never change.

/** The voter's log ends before entries that it has acknowledged. */
export const LOST_ENTRIES = "it has lost log entries that it had acknowledged";

/** The leader has waited for seconds, and no write of its log has become durable. */
export const DISK_HANGS = "its disk has stopped finishing writes";
