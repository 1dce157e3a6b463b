// Moments on the command line, where times are local.
import type { FlagSpec } from "../config/flag-parser.ts";
import { type Moment, parseMoment } from "../util/moment.ts";

const localZone = (atMs: number): number => -new Date(atMs).getTimezoneOffset() * 60_000;

/** Parses the value of a flag such as `-at`. @throws OperationalError if it is not a moment. */
export function parseLocalMoment(text: string, nowMs: number): Moment {
  return parseMoment(text, nowMs, localZone);
}

/** Formats a time as "2026-12-24 03:14:00" in the local zone, which `parseLocalMoment` reads back. */
export function localTime(atMs: number): string {
  return new Date(atMs + localZone(atMs)).toISOString().slice(0, 19).replace("T", " ");
}

/** The flag of the commands that can read the past. */
export const atFlag: FlagSpec = {
  name: "at",
  type: "string",
  placeholder: "moment",
  usage: 'Read an earlier state: at an index, an age (10m) or a time (03:14, "2026-12-24 03:14").',
};
