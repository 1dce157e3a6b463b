// What a datacenter on Cloudflare uses: today against the free plan's caps, and a month on the paid plan.
import {
  forecast,
  FREE_CAPS,
  PLAN_DOLLARS,
  priceOf,
  PRICES,
  QUOTA_NAMES,
  QUOTAS,
} from "../../src/doctor/cloudflare-costs.ts";
import { percentOf, quotaFindings } from "../../src/doctor/quota-checks.ts";
import type { DayUsed, QuotaReport, Used } from "../../src/types/usage.ts";
import { get, statusOf } from "../data/agent.ts";
import { countdown } from "../model/words.ts";
import { Bar, Empty, Facts } from "./parts.tsx";
import { Card, ClusterHead, useReport } from "./report-parts.tsx";
import { Missing } from "./sign-in.tsx";
import { Table } from "./table.tsx";

type Quota = keyof Used;

const titleOf = (quota: Quota): string => QUOTA_NAMES[quota].replace(/^./, (first) => first.toUpperCase());
const amount = (used: Used, quota: Quota): string =>
  quota !== "AwakeMs"
    ? Math.round(used[quota]).toLocaleString("en-US")
    : used[quota] < 10_800_000
      ? countdown(used[quota])
      : `${Math.round(used[quota] / 3_600_000)} h`;
const stored = (bytes: number): string =>
  bytes < 1e9 ? `${(bytes / 1e6).toFixed(1)} MB` : `${(bytes / 1e9).toFixed(1)} GB`;
const money = (dollars: number): string => (dollars === 0 ? "included" : `$${dollars.toFixed(2)}`);

export function Usage() {
  const reading = useReport("usage", () => get<QuotaReport>("operator/quotas"), 60_000);
  const { value, error } = reading;
  return (
    <div class="pane report">
      <ClusterHead tab="usage" text="These counts cover only this datacenter's object, not the whole account.">
        {reading.refresh}
      </ClusterHead>
      {statusOf(error) === 404 ? (
        <Empty>This datacenter counts nothing, because it is not on Cloudflare.</Empty>
      ) : error !== undefined || value === undefined ? (
        <Missing of={reading} what="the datacenter's usage" rule='operator = "read"' />
      ) : (
        <Counts of={value} />
      )}
    </div>
  );
}

function Counts({ of }: { of: QuotaReport }) {
  const { today, byMidnight, present, month, storedBytes, dollars, isPaid } = forecast(of);
  const findings = quotaFindings(of);
  const share = (used: Used, quota: Quota) => (
    <>
      {amount(used, quota)} <span class="dim">({percentOf(used, quota)})</span>
    </>
  );
  return (
    <>
      {findings.length > 0 && (
        <section class="problems" aria-label="Findings">
          {findings.map(({ Severity, Problem, Remedy }, at) => (
            <Card id={`quota-${at}`} status={Severity} title={<b>{Problem}</b>}>
              <p class="dim">{Remedy}</p>
            </Card>
          ))}
        </section>
      )}
      <Bar title="Today, against the free plan">
        {isPaid && <span class="dim">This account seems to be on the paid plan, which has no daily caps.</span>}
      </Bar>
      <Table
        label="Today"
        rows={QUOTAS}
        keyOf={(quota) => quota}
        columns={[
          { title: "Quota", cell: titleOf },
          { title: "So far", class: "end", cell: (quota) => share(today, quota) },
          { title: "By 00:00 UTC", class: "end", cell: (quota) => share(byMidnight, quota) },
          { title: "A day at this pace", class: "end", cell: (quota) => present && share(present, quota) },
          { title: "Daily cap", class: "end wide dim", cell: (quota) => amount(FREE_CAPS, quota) },
        ]}
      />
      <Facts
        title={`A month on the paid plan: about ${money(dollars)}`}
        facts={[
          ["The plan", money(PLAN_DOLLARS)],
          ...QUOTAS.map(
            (quota) =>
              [titleOf(quota), `${amount(month, quota)}, ${money(priceOf(PRICES[quota], month[quota]))}`] as const,
          ),
          ["Stored", `${stored(storedBytes)}, ${money(priceOf(PRICES.StoredBytes, storedBytes))}`],
        ]}
      />
      <Bar title="Each day, in UTC" />
      <Table
        label="Days"
        rows={of.Days.toReversed()}
        keyOf={({ Day }) => Day}
        columns={[
          { title: "Day", cell: ({ Day }) => Day },
          ...QUOTAS.map((quota, at) => ({
            title: titleOf(quota),
            class: at < 2 ? "end" : "end wide",
            cell: (day: DayUsed) => amount(day, quota),
          })),
          { title: "Stored", class: "end wide", cell: ({ StoredBytes }) => stored(StoredBytes) },
        ]}
      />
      <p class="foot">{of.Covers}</p>
    </>
  );
}
