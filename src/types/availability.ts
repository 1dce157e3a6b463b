// The reply of /v1/history/availability. See docs/history.md.

/** The state of a service or an instance at one moment. */
export type AvailabilityState = "Passing" | "Degraded" | "Down" | "Maintenance" | "Unregistered" | "Unknown";

/** The milliseconds spent in each state. States without any are absent. */
export type StateTimes = Partial<Record<AvailabilityState, number>>;

/** One part of a strip. Times are in RFC 3339. */
export interface AvailabilitySlice {
  Start: string;
  Milliseconds: StateTimes;
  /** When its worst known state began, or the slice's start if that is later. Null if all of it is unknown. */
  WorstAt: string | null;
}

/** A period that ends now. */
export interface AvailabilityStrip {
  /** Passing and degraded time, as a share of that and the time down. Null if there was none of the three. */
  Availability: number | null;
  Milliseconds: StateTimes;
  /** Oldest first. */
  Slices: AvailabilitySlice[];
}

/** The last day and the last week of a service or an instance. */
export interface Availability {
  /** The end of both strips, by the server's clock. */
  Now: string;
  /** All time before this is unknown. */
  KnownSince: string;
  /** The journal reaches further back than `KnownSince`, but has too many rows for one read. */
  Truncated: boolean;
  Day: AvailabilityStrip;
  Week: AvailabilityStrip;
}
