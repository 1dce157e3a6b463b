// A datacenter in a Durable Object must hold its catalog and most other tables in a small memory, so their size is
// limited. This has the figures, and the words for them, which its errors and `doctor` share.

/** Estimates, in bytes. */
export interface HeldMemory {
  Used: number;
  /** Writes that would take more are refused. */
  Limit: number;
  /** The largest first. */
  Parts: { Kind: string; Bytes: number }[];
}

/** The part of the limit at which the log and `doctor` warn. */
export const HELD_WARNING = 0.7;

/** The remedy. */
export const MAKE_ROOM =
  "Delete what is no longer needed, or move some of it to another datacenter. Large values belong in keys, which take no memory.";

const mib = (bytes: number): string => `${(bytes / 1024 / 1024).toFixed(1)} MiB`;

/** Says how much is used, and by what. */
export function heldText({ Used, Limit, Parts }: HeldMemory): string {
  const largest = Parts.slice(0, 3).map(({ Kind, Bytes }) => `${Kind} ${mib(Bytes)}`);
  return `it holds ${mib(Used)} of ${mib(Limit)} (${largest.join(", ")})`;
}
