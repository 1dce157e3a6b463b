// The state of continuous backups.
import { backupFindings } from "../../src/doctor/backup-check.ts";
import { readBackup } from "../../src/doctor/gather-facts.ts";
import type { BackupStatus } from "../../src/types/backup.ts";
import { agent, api, inTime, statusOf } from "../data/agent.ts";
import { datacenter } from "../data/place.ts";
import { backupFacts, backupVerdict } from "../model/backups.ts";
import { Empty, Facts } from "./parts.tsx";
import { Card, ClusterHead, Commands, useReport } from "./report-parts.tsx";
import { Missing } from "./sign-in.tsx";

export function Backups() {
  // This short reply is read outside the limit on silence, so it gets a limit for the whole.
  const reading = useReport("backup", () => readBackup(api, { signal: AbortSignal.timeout(inTime().silenceMs) }), 5000);
  const { value, error } = reading;
  return (
    <div class="pane report">
      <ClusterHead tab="backups" text="A backup is proven when a test restore of it has succeeded.">
        {reading.refresh}
      </ClusterHead>
      {statusOf(error) === 404 ? (
        <Empty>This agent has no continuous backups. It may be Consul.</Empty>
      ) : error !== undefined || value === undefined ? (
        <Missing of={reading} what="the state of backups" rule='operator = "read"' />
      ) : (
        <State of={value} />
      )}
    </div>
  );
}

function State({ of }: { of: BackupStatus | null }) {
  const { status, title } = backupVerdict(of);
  const { Sleeps, Datacenter } = agent.value!;
  const [finding] = backupFindings(of, { OnWorkers: Sleeps, SnapshotEveryMs: 0 });
  return (
    <>
      <section class="problems" aria-label="State of backups">
        <Card id="backup" status={status} title={<b>{title}</b>}>
          {of?.Reason && <pre class="output">{of.Reason}</pre>}
          {finding && (
            <>
              <p class="dim">
                {finding.Remedy} {datacenter.value !== Datacenter && `Do this in ${datacenter.value}.`}
              </p>
              <Commands of={finding.Commands} />
            </>
          )}
        </Card>
      </section>
      {of && <Facts title="Details" facts={backupFacts(of)} />}
    </>
  );
}
