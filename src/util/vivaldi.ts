// The distance between two network coordinates (Dabek et al., "Vivaldi", 2004, with heights and Serf's adjustments).
import type { Coordinate } from "../types/records.ts";

/** All values are in seconds. */
interface Point {
  readonly Vec: readonly number[];
  readonly Adjustment: number;
  readonly Height: number;
}

/** Returns the estimated round-trip time in seconds, or infinity if the dimensions differ. */
export function distance(a: Point, b: Point): number {
  if (a.Vec.length !== b.Vec.length) return Number.POSITIVE_INFINITY;
  let squares = 0;
  for (const [i, x] of a.Vec.entries()) squares += (x - (b.Vec[i] as number)) ** 2;
  const raw = Math.sqrt(squares) + a.Height + b.Height;
  const adjusted = raw + a.Adjustment + b.Adjustment;
  return adjusted > 0 ? adjusted : raw;
}

/** Serf's minimum height. */
export const HEIGHT_MIN = 1e-5;
/** Serf's default coordinate, used before any measurement or without a WAN pool. */
export const ORIGIN: Coordinate = { Vec: [0, 0, 0, 0, 0, 0, 0, 0], Error: 1.5, Adjustment: 0, Height: HEIGHT_MIN };
