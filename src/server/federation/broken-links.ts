// Decides which links to other datacenters are broken, for `doctor` and for alerts.
import type { BrokenLink } from "../../types/broken-link.ts";
import type { LinkStatus } from "../../endpoint/federation-view.ts";

/** Fewer failures in a row may be an election at the source. */
const FAILURES_MIN = 3;
/** A Worker forgets its failures when it sleeps. After this time, it has missed two polls. */
const OVERDUE_MS = 11 * 60_000;
const ERROR_CHARS_MAX = 200;
const LISTED_MAX = 16;

const isBroken = ({ state, failures, lagMs }: LinkStatus): boolean =>
  failures >= FAILURES_MIN || (state !== "comparing" && (lagMs ?? 0) > OVERDUE_MS);

/** One for each datacenter, with the error of its most important link. */
export function brokenLinks(links: readonly LinkStatus[], wallMs: number): BrokenLink[] {
  const broken = links.filter(isBroken);
  return [...new Set(broken.map(({ source }) => source))].slice(0, LISTED_MAX).map((Source) => {
    const own = broken.filter(({ source }) => source === Source);
    const copying = own.filter(({ kind }) => kind !== "primary");
    const { lagMs, lastError, lastErrorCode } = copying[0] ?? own[0]!;
    return {
      Source,
      Kinds: [...new Set(copying.map(({ kind }) => kind))],
      WorkedMs: lagMs === null ? null : Math.round(wallMs - lagMs),
      Error: lastError.slice(0, ERROR_CHARS_MAX),
      ...(lastErrorCode && { Code: lastErrorCode }),
    };
  });
}
