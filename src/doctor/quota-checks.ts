// The check of a datacenter on Cloudflare against the caps of the free plan. A Worker cannot ask for its plan.
import type { QuotaReport, Used } from "../types/usage.ts";
import { forecast, FREE_CAPS, FREE_STORED_BYTES, QUOTA_NAMES, QUOTAS } from "./cloudflare-costs.ts";
import { type Facts, Unknown } from "./facts.ts";
import type { Finding, CheckVerdict } from "./finding.ts";

/**
 * The share of a cap from which to warn. It leaves a margin, because the counts are estimates, and the account's other
 * objects count too.
 */
const WARNING_SHARE = 0.8;
/** Advice on how to use less of each quota. The time awake is missing, because one object cannot reach that cap. */
const LESS = {
  Requests:
    'let clients watch instead of polling, run checks less often, give "run" a client agent, and drop takeoverMs',
  RowsWritten: "write less often, lengthen TTLs, and run checks less often",
  RowsRead: "read smaller prefixes, and let clients watch instead of listing",
};

/** An amount as a share of its free cap, such as "12%". */
export const percentOf = (used: Used, quota: keyof Used): string =>
  `${Math.round((100 * used[quota]) / FREE_CAPS[quota])}%`;

const warning = (Problem: string, less: string): Finding => ({
  Severity: "warning",
  Problem,
  Remedy: `On the Workers Paid plan there is nothing to do. On the free plan, move to that one, or ${less}.`,
  Commands: [],
});

/** What to fix about an object's use. */
export function quotaFindings(usage: QuotaReport): Finding[] {
  if (usage.WritesRefused)
    return [
      {
        Severity: "critical",
        Problem: "The account has used up the free plan's rows written. Writes are refused until 00:00 UTC.",
        Remedy: `Move the account to the Workers Paid plan, or wait. From then on, ${LESS.RowsWritten}.`,
        Commands: [],
      },
    ];
  const { today, byMidnight, steady, storedBytes, isPaid } = forecast(usage);
  if (isPaid) return [];
  const findings = (Object.keys(LESS) as (keyof typeof LESS)[]).flatMap((quota) => {
    const isNear = (used: Used | null): used is Used =>
      used !== null && used[quota] >= WARNING_SHARE * FREE_CAPS[quota];
    const heading = [
      isNear(byMidnight) && `is heading for ${percentOf(byMidnight, quota)} by 00:00 UTC`,
      isNear(steady) && `would use at least ${percentOf(steady, quota)} in a day like the last five minutes`,
    ].filter(Boolean);
    if (heading.length === 0) return [];
    const atCap = quota === "RowsWritten" ? "writes are refused, and reads may fail" : "it stops answering";
    return warning(
      `The datacenter has used ${percentOf(today, quota)} of the free plan's daily ${QUOTA_NAMES[quota]}, and ${heading.join(", and ")}. At the cap, ${atCap}.`,
      LESS[quota],
    );
  });
  if (storedBytes < WARNING_SHARE * FREE_STORED_BYTES) return findings;
  const stored = `The datacenter stores ${(storedBytes / 1e9).toFixed(1)} GB of the free plan's ${FREE_STORED_BYTES / 1e9} GB.`;
  return [...findings, warning(stored, "delete keys")];
}

/** Whether the free plan is enough. */
export const quotas = ({ usage }: Facts): CheckVerdict | null =>
  usage === undefined ? null : usage instanceof Unknown ? [usage] : quotaFindings(usage);

/** Today's use and the month's bill, in words. */
export function usageSummary(usage: QuotaReport): string {
  const { today, byMidnight, present, dollars } = forecast(usage);
  const each = QUOTAS.map(
    (quota) => `${QUOTA_NAMES[quota]} ${percentOf(today, quota)} (${percentOf(byMidnight, quota)})`,
  );
  const pace = present && QUOTAS.map((quota) => `${QUOTA_NAMES[quota]} ${percentOf(present, quota)}`);
  return (
    `Today's use of the free plan's caps (and the forecast for 00:00 UTC): ${each.join(", ")}. ` +
    (pace ? `A whole day at the present pace, that of about the last minute: ${pace.join(", ")}. ` : "") +
    (usage.Recent?.length === 0 ? "The present pace is not known yet, so ask again in a minute. " : "") +
    `On the paid plan, a month costs about $${dollars.toFixed(2)}. This counts only the datacenter's object, not the whole account.` +
    (usage.Replicas ? " Replicas need the paid plan: each one in use takes 85% of the free plan's duration." : "")
  );
}
