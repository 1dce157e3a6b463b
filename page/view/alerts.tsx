// Open alerts with their deliveries, and the receivers.
import { useState } from "preact/hooks";
import type { AlertReceiver, AlertStatus, AlertTest, OpenAlert } from "../../src/types/alerts.ts";
import { agent, get, messageOf, put, statusOf } from "../data/agent.ts";
import { href } from "../data/place.ts";
import { canWrite, may } from "../data/rights.ts";
import { afterTitle, causeOf, deliveryText, receiverKind, receiverState, testResult } from "../model/alerts.ts";
import { count } from "../model/words.ts";
import { useHeld } from "./held.ts";
import { Icon } from "./marks.tsx";
import { Age, Bar, Button, Empty, Head } from "./parts.tsx";
import { Card, Commands, useReport } from "./report-parts.tsx";
import { Denied, Missing, seesCatalog } from "./sign-in.tsx";
import { Waiting } from "./table.tsx";

const PAGE = 20;
const EXAMPLE = 'alerts { receivers = [{ name = "ops", format = "slack", url = "<webhook address>" }] }';

export function Alerts() {
  const reading = useReport("alerts", () => get<AlertStatus>("alerts"), 3000);
  const { error } = reading;
  const status = error === undefined ? reading.value : undefined;
  const open = status ? status.Alerts.length + status.More : 0;
  const isPartial = !seesCatalog() || may("read", "operator") === false;
  const text =
    status &&
    status.State !== "off" &&
    `${open === 0 ? "No open alerts" : count(open, "open alert")}.${isPartial ? " Your token cannot read everything, so some may be missing here." : ""}`;
  return (
    <div class="pane report">
      <Head title="Alerts" text={text}>
        {reading.refresh}
      </Head>
      {statusOf(error) === 404 ? (
        <Empty>This agent has no alerts. It may be Consul.</Empty>
      ) : !status ? (
        <Missing of={reading} what="alerts" />
      ) : (
        <>
          {status.State === "blocked" && <p class="note bad">Alerts are not being sent. {status.Reason}</p>}
          <OpenAlerts of={status} />
          {status.State === "off" || status.Receivers?.length === 0 ? <TurnOn /> : <Receivers of={status.Receivers} />}
        </>
      )}
    </div>
  );
}

const TurnOn = () => (
  <div class="empty">
    <p>
      Alerts are off, because no receiver is configured. A receiver gets one message when a node or a service fails, and
      one when that is over. It can be Slack, Alertmanager or your own webhook.
    </p>
    <p>
      {agent.value?.Sleeps
        ? "Add this to the Worker's CONFIG, and deploy it:"
        : "Add this to the configuration of every server, and reload each of them:"}
    </p>
    <Commands of={agent.value?.Sleeps ? [EXAMPLE] : [EXAMPLE, "proconsul reload"]} />
  </div>
);

function OpenAlerts({ of: { Alerts: all, More } }: { of: AlertStatus }) {
  const { rows, waiting, classOf } = useHeld(all, ({ ID }) => ID);
  const [most, setMost] = useState(PAGE);
  if (rows.length === 0) return null;
  return (
    <section class="problems" aria-label="Open alerts" data-list>
      <Waiting amount={waiting} what="alert" />
      {rows.slice(0, most).map((alert) => (
        <AlertRow key={alert.ID} of={alert} state={classOf(alert)} />
      ))}
      {rows.length > most ? (
        <p class="rest">
          <Button run={() => setMost(most + 5 * PAGE)}>Show more alerts</Button>
        </p>
      ) : (
        More > 0 && <p class="rest dim">The list leaves out {count(More, "less severe or older alert")}.</p>
      )}
    </section>
  );
}

function AlertRow({ of: alert, state }: { of: OpenAlert; state: string }) {
  const { title, view, name } = causeOf(alert);
  return (
    <Card
      id={alert.ID}
      status={alert.Severity === "warning" ? "warning" : "critical"}
      state={state}
      title={
        <>
          <a href={href(view, name)}>{title}</a> <span>{afterTitle(title, alert.Summary)}</span>
        </>
      }
      end={<Age ms={Date.parse(alert.Since)} before="for " />}
    >
      {alert.Deliveries.map((delivery) => {
        const { State, LastError } = delivery;
        const status = State === "delivered" ? "passing" : State === "failed" ? "critical" : LastError && "warning";
        return (
          <p class="hint delivery">
            {status ? <Icon name={status} /> : <span />}
            {deliveryText(delivery)}
          </p>
        );
      })}
      {alert.Deliveries.length === 0 && <p class="hint">No receiver asks for this alert.</p>}
    </Card>
  );
}

const Receivers = ({ of }: { of: readonly AlertReceiver[] | null }) => (
  <>
    <Bar title="Receivers" />
    {of === null ? (
      <Denied what="the receivers" rule='operator = "read"' />
    ) : (
      <section class="problems" aria-label="Receivers">
        {of.map((receiver) => (
          <Receiver key={receiver.Name} of={receiver} />
        ))}
      </section>
    )}
  </>
);

const ICONS = { unused: null, ok: "passing", retrying: "warning", failed: "critical" } as const;

function Receiver({ of }: { of: AlertReceiver }) {
  const [result, setResult] = useState({ text: "", kind: "" });
  const test = async (): Promise<void> => {
    if (result.kind === "dim") return;
    setResult({ text: "Sending a test message…", kind: "dim" });
    try {
      const reply = await put<AlertTest>(`alerts/test/${encodeURIComponent(of.Name)}`);
      setResult({ text: testResult(reply), kind: reply.Delivered ? "good" : "critical" });
    } catch (error) {
      setResult({ text: `The test failed. ${messageOf(error)}`, kind: "critical" });
    }
  };
  return (
    <Card
      id={`receiver-${of.Name}`}
      status={ICONS[of.State]}
      title={
        <>
          <b>{of.Name}</b> <span class="dim">{receiverKind(of)}</span>
        </>
      }
      end={
        canWrite("operator") && (
          <Button run={test}>
            Send a test<span class="vh"> to {of.Name}</span>
          </Button>
        )
      }
    >
      <p class="dim">
        {receiverState(of)}{" "}
        {of.LastAttempt && <Age ms={Date.parse(of.LastAttempt)} before="The last attempt was " after=" ago." />}
      </p>
      {of.LastError && <pre class="output">{of.LastError}</pre>}
      <p role="status" class={result.kind}>
        {result.text}
      </p>
    </Card>
  );
}
