// The list of problems.
import { useMemo, useState } from "preact/hooks";
import { isObject, onNode } from "../data/agent.ts";
import { href, place } from "../data/place.ts";
import { catalog, journal } from "../data/store.ts";
import type { CheckRow } from "../../src/causes/catalog.ts";
import { leadOf } from "../../src/causes/changes.ts";
import { failingChecksOf, type HealthProblem, outputOf, routeText } from "../../src/causes/problems.ts";
import { count, firstLine, someOf } from "../model/words.ts";
import { useHeld } from "./held.ts";
import { instanceHref } from "./instances.tsx";
import { Maintenance } from "./maintenance.tsx";
import { Icon } from "./marks.tsx";
import { Age, Button, Copy, NodeLink } from "./parts.tsx";
import { Waiting } from "./table.tsx";

const PAGE = 20;
const INSTANCES_MAX = 4;
const REASONS_MAX = 4;
const CHECKS_MAX = 4;
const LINKS_MAX = 3;

/** `inFull` shows whole outputs and leaves the instances to the table below. */
export function Problems({ of, inFull = false }: { of: readonly HealthProblem[]; inFull?: boolean }) {
  const { rows, waiting, classOf } = useHeld(of, ({ key }) => key);
  const [most, setMost] = useState(PAGE);
  if (rows.length === 0) return null;
  const opened = rows.filter(({ view, status }) => view === "services" && status === "critical").slice(0, 3);
  return (
    <section class="problems" aria-label="Problems" data-list>
      <Waiting amount={waiting} what="problem" />
      {rows.slice(0, most).map((problem) => (
        <ProblemRow
          key={problem.key}
          problem={problem}
          state={classOf(problem)}
          isOpen={!inFull && opened.includes(problem)}
          inFull={inFull}
        />
      ))}
      {rows.length > most && (
        <p class="rest">
          <Button run={() => setMost(most + 5 * PAGE)}>Show more of {rows.length}</Button>
        </p>
      )}
    </section>
  );
}

function ProblemRow({
  problem,
  state,
  isOpen,
  inFull,
}: {
  problem: HealthProblem;
  state: string;
  isOpen: boolean;
  inFull: boolean;
}) {
  const { view, name, status, summary, effect, reasons, output, instances, sinceMs, routes = [] } = problem;
  const hint = journal.value.history.hint(problem);
  const owners = view === "nodes" ? [catalog.value.nodes.get(name.toLowerCase()) ?? { checks: [] }] : instances;
  const namesInstances = view === "services" && !isOpen && reasons.length === 0 && instances.length > 0;
  return (
    <article class={`problem is-${status} ${state}`} data-row={problem.key}>
      <Icon name={status} />
      <p class="title">
        <a href={href(view, name)}>{name}</a> {problem.isOutage ? <strong>{summary}</strong> : summary}
        <span class="dim">
          {effect && `. ${effect}`}
          {namesInstances && ` (${someOf(instances.map(({ id, node }) => id + onNode(node)))})`}
        </span>
      </p>
      <Age ms={sinceMs} before="for " />
      {reasons.length === 0 && <Outputs of={owners} text={output} isOpen={isOpen} inFull={inFull} />}
      {reasons.slice(0, REASONS_MAX).map((reason) => (
        <div key={reason.key} class={`reason is-${reason.status}`}>
          <Icon name={reason.status} />
          <p>{reason.text}.</p>
          <Outputs of={reason.instances} text={reason.output} isOpen={isOpen} inFull={inFull} />
        </div>
      ))}
      {reasons.length > REASONS_MAX && (
        <p class="hint">
          There {reasons.length - REASONS_MAX === 1 ? "is" : "are"} {count(reasons.length - REASONS_MAX, "more reason")}
          .
        </p>
      )}
      {isOpen && instances.length > 0 && (
        <ul>
          {instances.slice(0, INSTANCES_MAX).map((instance) => (
            <li key={instance.key} data-row={instance.key}>
              <a href={instanceHref(instance)}>{instance.id}</a>
              <span class="dim">
                {!isObject(instance.node) && (
                  <>
                    on <NodeLink name={instance.node} />
                  </>
                )}
              </span>
              <Copy text={instance.address} />
              <Maintenance of={instance} />
            </li>
          ))}
        </ul>
      )}
      {isOpen && instances.length > INSTANCES_MAX && (
        <p class="hint">
          <a href={href(view, name, problem.isOutage ? {} : { q: "status:critical" })}>
            {count(instances.length - INSTANCES_MAX, "more instance")}
          </a>
        </p>
      )}
      {routes.slice(0, REASONS_MAX).map((route) => (
        <p class="hint">
          <b>{routeText(problem, route)}</b> {route.Remedy}
          {route.Routed.filter((service) => !inFull || service !== place.value.name)
            .slice(0, LINKS_MAX)
            .map((service) => (
              <>
                {" "}
                <a href={href("services", service)}>Routes of {service}</a>
              </>
            ))}
        </p>
      ))}
      {routes.length > REASONS_MAX && (
        <p class="hint">Routes lead to {count(routes.length - REASONS_MAX, "more empty target")}.</p>
      )}
      {hint && (
        <p class="hint">
          {leadOf(hint, sinceMs!)} <a href={href(hint.view, hint.name)}>{hint.title}</a> {hint.text}.
        </p>
      )}
    </article>
  );
}

interface OutputProps {
  /** The node or the instances that the problem is about. */
  of: readonly { checks: readonly CheckRow[] }[];
  /** The output of the check that explains it best. */
  text: string;
  isOpen: boolean;
  inFull: boolean;
}

/** If several checks fail on one of them, each output is shown with its check's name. */
function Outputs({ of, text, isOpen, inFull }: OutputProps) {
  const checks = useMemo(() => (text ? failingChecksOf(of) : []), [of, text]);
  const texts = checks.length > 1 ? checks.map((check) => `${check.Name}: ${outputOf(check)}`) : text ? [text] : [];
  return (
    <>
      {texts.slice(0, CHECKS_MAX).map((each) => (
        <pre class={isOpen || inFull ? "output" : "line"}>{inFull ? each : firstLine(each)}</pre>
      ))}
      {texts.length > CHECKS_MAX && (
        <pre class="line">{count(texts.length - CHECKS_MAX, "more check fails", "more checks fail")}.</pre>
      )}
    </>
  );
}
