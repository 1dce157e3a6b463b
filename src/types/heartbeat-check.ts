// What the stored texts of a check tell about the heartbeats of `run` or of the client's `register`.

/** True for the notes of a check that gets such heartbeats. */
export const hasHeartbeats = (notes = ""): boolean => notes.startsWith("Heartbeats from ");

/** What tells a process of `run` from all others. Undefined for the notes of other checks. */
export const markIn = (notes = ""): string | undefined =>
  hasHeartbeats(notes) ? / ([\da-f]{8})$/.exec(notes)?.[1] : undefined;

/** True for the output of a check whose heartbeats have stopped. */
export const hasLapsed = (output: string): boolean => output.startsWith("TTL expired");
