// `proconsul run` and the client's `register` keep an instance healthy by sending heartbeats to a TTL check. These
// functions recognise such a check, and its state, by its stored name, notes and output.

/** True for the notes of a check that gets such heartbeats. */
export const hasHeartbeats = (notes = ""): boolean => notes.startsWith("Heartbeats from ");

/** The eight hexadecimal digits that tell a process of `run` from all others. Undefined for other checks' notes. */
export const markIn = (notes = ""): string | undefined =>
  hasHeartbeats(notes) ? / ([\da-f]{8})$/.exec(notes)?.[1] : undefined;

/** True for the output of a check whose heartbeats have stopped. */
export const hasLapsed = (output: string): boolean => output.startsWith("TTL expired");

/** True for the output of a check of `run` that has had no heartbeat since its agent restarted. */
export const isSilentSinceRestart = (output: string): boolean => output === "" || output === "TTL expired";

/** The name of a check whose program has ended under `run`. Unlike its output, that survives a restart of the agent. */
export const ENDED_CHECK = "The program has ended";

/** True for the check of a program under `run` that has not ended, as far as its agent knows. */
export const awaitsRun = (name: string, notes: string): boolean => markIn(notes) !== undefined && name !== ENDED_CHECK;
