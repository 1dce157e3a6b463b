// The state of continuous backups.
import { readBackup } from "../../src/client/doctor/gather-facts.ts";
import { agent, api, inTime, statusOf } from "../data/agent.ts";
import { datacenter } from "../data/place.ts";
import { backupFacts, backupVerdict } from "../model/backups.ts";
import { shellWord } from "../model/words.ts";
import { Empty, Facts } from "./parts.tsx";
import { Card, ClusterHead, Commands, useReport } from "./report-parts.tsx";
import { Missing } from "./sign-in.tsx";

export function Backups() {
  const reading = useReport("backup", () => readBackup(api, inTime()), 5000);
  const { value: status, error } = reading;
  const isHere = datacenter.value === agent.value?.Datacenter;
  const verify = `proconsul backup verify${isHere ? "" : ` -datacenter=${shellWord(datacenter.value)}`}`;
  const verdict = status && backupVerdict(status);
  return (
    <div class="pane report">
      <ClusterHead tab="backups" text="A backup is proven when a test restore of it has succeeded.">
        {reading.refresh}
      </ClusterHead>
      {statusOf(error) === 404 ? (
        <Empty>This agent has no continuous backups. It is Consul, or an older version of Proconsul.</Empty>
      ) : error !== undefined || status === undefined ? (
        <Missing of={reading} what="the state of backups" rule='operator = "read"' />
      ) : !status || !verdict ? (
        <NoBackups />
      ) : (
        <>
          <section class="problems" aria-label="State of backups">
            <Card id="backup" status={verdict.status} title={<b>{verdict.title}</b>}>
              {status.Reason && <pre class="output">{status.Reason}</pre>}
              {verdict.status !== "passing" && (
                <>
                  <p class="dim">
                    {!status.Healthy && "Make sure that every server can write to the storage. "}This tests the archive
                    now{status.KeyID && ", if you add -key-file with the path of its key"}:
                  </p>
                  <Commands of={[verify]} />
                </>
              )}
            </Card>
          </section>
          <Facts title="Details" facts={backupFacts(status)} />
        </>
      )}
    </div>
  );
}

const NoBackups = () => (
  <section class="problems" aria-label="State of backups">
    <Card id="backup" status="warning" title={<b>No backups are configured</b>}>
      <p class="dim">Create a key, and keep a copy of it away from the servers:</p>
      <Commands of={["proconsul keygen > backup.key"]} />
      {agent.value?.Sleeps ? (
        <p class="dim">
          Then give the Worker an R2 bucket and the key, as the manual's page on backups describes, and deploy it.
        </p>
      ) : (
        <>
          <p class="dim">Then give every server the key and this setting, and restart them one at a time:</p>
          <Commands of={['backup { to = "s3://<bucket>/<path>", key_file = "<path>/backup.key" }']} />
        </>
      )}
    </Card>
  </section>
);
