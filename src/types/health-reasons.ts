// Values of `Reason` in autopilot's replies. `doctor` of any version may compare them, so they never change.

/** The voter's log ends before entries that it has acknowledged. */
export const LOST_ENTRIES = "it has lost log entries that it had acknowledged";
