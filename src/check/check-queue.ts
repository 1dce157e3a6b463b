// The queue in which checks wait for a connection, on a platform that has few: a Worker may have only six at once. This
// folder is pure and knows no platform types, so those of the probes and of the abort signal are type parameters.

/** One try of a check. It must use these probes, and end when `signal` aborts. */
export type CheckAttempt<Probes, Signal, T> = (probes: Probes, signal: Signal) => Promise<T>;

/** The checks that wait for a connection. */
export interface CheckQueue<Probes, Signal> {
  /**
   * Calls `attempt` when a connection is free, and again if the platform's limits spoiled that try. Resolves to null if
   * `signal` aborts first.
   * @param isSlow the check's last run held its connection for long, so others go first.
   */
  run<T extends { isSlow: boolean }>(
    isSlow: boolean,
    signal: Signal,
    attempt: CheckAttempt<Probes, Signal, T>,
  ): Promise<T | null>;
  /** Sets the function that is called when the agent may lose its memory although checks are unfinished. */
  onInterrupted(listener: () => void): void;
}
