// Parses a moment in the past, as `?at=`, `-at` and `-since` take it: an index, a time or an age.
import { OperationalError } from "../types/error.ts";
import { durationMs } from "./duration.ts";

/** A log index, or a time in milliseconds since 1970. */
export type Moment = { readonly index: number } | { readonly atMs: number };

/** A time zone: its offset east of UTC at a given time, in milliseconds. */
export type Zone = (atMs: number) => number;

const DAY_MS = 86_400_000;
const DATE_TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d)?(\.\d{1,9})?(Z|[+ -]\d\d:\d\d)?)?$/i;
const TIME_OF_DAY = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?$/;

/**
 * Parses an index ("41877"), an RFC 3339 time or an age ("10m", "2d12h").
 * @param zone also allows local times: "2026-12-24 03:14", "2026-12-24", and "03:14" for the last time it was 03:14
 * @throws OperationalError with the code "invalid-request"
 */
export function parseMoment(text: string, nowMs: number, zone?: Zone): Moment {
  if (/^\d{1,15}$/.test(text)) return { index: Number(text) };
  const ageMs = parseAgeMs(text);
  const atMs = ageMs === null ? (dateTime(text, zone) ?? timeOfDay(text, nowMs, zone)) : Math.max(0, nowMs - ageMs);
  if (atMs !== null) return { atMs: Math.floor(atMs) };
  const times = zone === undefined ? "2026-12-24T03:14:00Z" : '03:14, "2026-12-24 03:14" or 2026-12-24T03:14:00Z';
  throw new OperationalError(
    "invalid-request",
    `${JSON.stringify(text)} is not a point in time: use an index (41877), an age (10m, 2d) or a time (${times})`,
  );
}

/** Formats a moment so that `parseMoment` reads it back, at any time and in any zone. */
export function formatMoment(moment: Moment): string {
  return "index" in moment ? String(moment.index) : new Date(moment.atMs).toISOString();
}

/** Parses a Go duration that may start with days, such as "90d" or "1d12h". Returns null if it is invalid or signed. */
export function parseAgeMs(text: string): number | null {
  const match = /^(?:(\d{1,5}(?:\.\d+)?)d)?([\d.].*)?$/.exec(text);
  if (match === null || text === "") return null;
  try {
    return Number(match[1] ?? 0) * DAY_MS + durationMs(match[2] ?? "0");
  } catch {
    return null;
  }
}

function dateTime(text: string, zone: Zone | undefined): number | null {
  const match = DATE_TIME.exec(text);
  if (match === null) return null;
  const [, date, time = "00:00", seconds = ":00", fraction = ".", offset] = match;
  const iso = `${date}T${time}${seconds}${fraction.padEnd(4, "0").slice(0, 4)}`;
  const clockMs = Date.parse(`${iso}Z`);
  // Engines turn 30 February into a day in March.
  if (Number.isNaN(clockMs) || new Date(clockMs).toISOString() !== `${iso}Z`) return null;
  if (offset === undefined) return zone === undefined ? null : fromLocal(clockMs, zone);
  // An unescaped "+" in a query string arrives as a space.
  const atMs = Date.parse(iso + offset.toUpperCase().replace(" ", "+"));
  return Number.isNaN(atMs) ? null : atMs;
}

function timeOfDay(text: string, nowMs: number, zone: Zone | undefined): number | null {
  const match = TIME_OF_DAY.exec(text);
  if (match === null || zone === undefined) return null;
  const midnightMs = Math.floor((nowMs + zone(nowMs)) / DAY_MS) * DAY_MS;
  const clockMs = midnightMs + ((Number(match[1]) * 60 + Number(match[2])) * 60 + Number(match[3] ?? 0)) * 1000;
  const todayMs = fromLocal(clockMs, zone);
  return todayMs <= nowMs ? todayMs : fromLocal(clockMs - DAY_MS, zone);
}

/** Looks the offset up twice, because the first guess may fall on the other side of a daylight saving change. */
function fromLocal(clockMs: number, zone: Zone): number {
  return clockMs - zone(clockMs - zone(clockMs));
}
