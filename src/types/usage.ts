// What a server uses on a platform that bills for it.

/** Amounts of what is billed. */
export interface Used {
  /** Alarms count, and so does every twentieth message on a socket. */
  Requests: number;
  RowsRead: number;
  /** Setting an alarm writes one. */
  RowsWritten: number;
  AwakeMs: number;
}

/** One day of UTC. */
export interface DayUsed extends Used {
  /** Such as `2026-12-24`. */
  Day: string;
  /** The size of the database when the day was last counted. */
  StoredBytes: number;
}

/** What was used between two readings of the counts. */
export interface SpanUsed extends Used {
  /** The time between them: a minute, or longer if the object was idle. */
  TookMs: number;
}

/** The reply of GET /v1/operator/quotas, which Consul does not have. */
export interface QuotaReport {
  /** Says in words what the counts cover. */
  Covers: string;
  /** The server's clock, in epoch milliseconds. */
  TimeMs: number;
  /** When counting began. */
  SinceMs: number;
  /** True if the last write was refused because the day's rows are used up. */
  WritesRefused: boolean;
  /** The number of regions with a replica, if there are any. Their use is not counted. */
  Replicas?: number;
  /** About a month, oldest first. The last is today. A day without use is left out. */
  Days: DayUsed[];
  /** The last few spans, oldest first. They are not stored, so there is none in the first minute after a restart. */
  Recent?: SpanUsed[];
}
