// The findings of `proconsul doctor`. The page runs the same code as the command.
import { judge, type DoctorReport } from "../../src/doctor/build-report.ts";
import { Unknown } from "../../src/doctor/facts.ts";
import { gather, GATHER_MS } from "../../src/doctor/gather-facts.ts";
import { LACKS_RIGHT, means } from "../../src/types/error-phrases.ts";
import { agent, api, messageOf } from "../data/agent.ts";
import { datacenter, href } from "../data/place.ts";
import { count } from "../model/words.ts";
import { Bar, Empty } from "./parts.tsx";
import { Card, ClusterHead, Commands, useReport } from "./report-parts.tsx";
import { Denied, Missing, readRule } from "./sign-in.tsx";

const RULES = `operator = "read" ${readRule("agent_prefix")} ${readRule("node_prefix")} ${readRule("service_prefix")}`;
/** A Worker can neither pass nor miss these. A finding is still shown. */
const MACHINE_CHECKS = ["ports", "disk", "heap", "open-files", "clocks", "certificates", "dns-token"];

async function examine(): Promise<DoctorReport & { node?: string }> {
  const facts = await gather(api, AbortSignal.timeout(GATHER_MS), messageOf);
  if (facts instanceof Unknown) throw new Error(facts.why);
  const report = judge(facts);
  const applies = (check: string): boolean => !agent.value?.Sleeps || !MACHINE_CHECKS.includes(check);
  const Unchecked = report.Unchecked.filter(
    ({ Check, Code, Reason }) => applies(Check) && !(agent.value?.Sleeps && means(Code, Reason, "not-applicable")),
  );
  return {
    ...report,
    Unchecked,
    Passed: report.Passed.filter(applies),
    node: facts.agent instanceof Unknown ? undefined : facts.agent.Node,
  };
}

export function Doctor() {
  const own = agent.value!.Datacenter;
  if (datacenter.value === own) return <Examination />;
  // The report would mix this agent with the servers of another datacenter.
  return (
    <div class="pane report">
      <ClusterHead tab="doctor" />
      <Empty>
        This agent can only check{" "}
        <a class="link" href={href("cluster", "doctor", {}, own)}>
          its own datacenter, {own}
        </a>
        . To check {datacenter.value}, open the web UI of one of its agents.
      </Empty>
    </div>
  );
}

function Examination() {
  const reading = useReport("doctor", examine, 30_000, true);
  const report = reading.error === undefined ? reading.value : undefined;
  const unchecked = new Set(report?.Unchecked.map(({ Check }) => Check)).size;
  const text =
    report &&
    `${report.Findings.length === 0 ? "No findings" : count(report.Findings.length, "finding")}. ${count(report.Passed.length, "check")} passed${unchecked === 0 ? "" : `, and ${unchecked} could not be made`}.`;
  return (
    <div class="pane report">
      <ClusterHead tab="doctor" text={text}>
        {report && reading.refresh}
      </ClusterHead>
      {report ? <Findings {...report} /> : <Missing of={reading} what="the agent's state" />}
    </div>
  );
}

function Findings({ Findings: findings, Unchecked, Passed, node }: DoctorReport & { node?: string }) {
  const reasons = [...new Set(Unchecked.map(({ Reason }) => Reason))];
  return (
    <>
      {findings.length > 0 && (
        <section class="problems" aria-label="Findings">
          {findings.map(({ Check, Severity, Problem, Remedy, Commands: commands, Otherwise }, at) => (
            <Card
              id={`${Check}-${at}`}
              status={Severity}
              title={<b>{Problem}</b>}
              end={<code class="dim wide">{Check}</code>}
            >
              <p class="dim">{Remedy}</p>
              <Commands of={commands} />
              {Otherwise && (
                <>
                  <p class="dim">{Otherwise.Remedy}</p>
                  <Commands of={Otherwise.Commands} />
                </>
              )}
            </Card>
          ))}
        </section>
      )}
      {reasons.length > 0 && (
        <>
          <Bar title="Could not be checked" />
          <dl>
            {reasons.map((reason) => (
              <div>
                <dt>
                  {Unchecked.filter(({ Reason }) => Reason === reason)
                    .map(({ Check }) => Check)
                    .join(", ")}
                </dt>
                <dd>{reason}</dd>
              </div>
            ))}
          </dl>
          {Unchecked.some(({ Code, Reason }) => means(Code, Reason, ...LACKS_RIGHT)) && (
            <Denied what="everything that these checks need" rule={RULES} />
          )}
        </>
      )}
      {Passed.length > 0 && (
        <>
          <Bar title="Passed" />
          <p class="dim">{Passed.join(", ")}</p>
        </>
      )}
      {node && !agent.value?.Sleeps && (
        <p class="foot">
          The checks of ports, tokens, certificates, disk, heap and open files cover only {node}. Run{" "}
          <code>proconsul doctor</code> on the other servers too.
        </p>
      )}
    </>
  );
}
