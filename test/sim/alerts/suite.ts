// The clients and checkers of a run with `--alerts`.
import type { Demand, Parties } from "../simulate.ts";
import { createSuite, type SuiteOptions } from "../suite.ts";
import type { World } from "../world.ts";
import { Inboxes } from "./inboxes.ts";
import type { AlertTimes } from "./receivers.ts";
import { failingIn, subjectOf, Troubles } from "./troubles.ts";
import { DELIVERED, Truth } from "./truth.ts";

/** The longest pause between two attempts, and the time to empty a queue. */
const DELIVERY_MS = 400_000;
const MEND_MS = 2000;
/** Their requests say which alerts are open. A chat's text does not. */
const EXACT = ["hook", "eager", "manager"];

export function createAlertsSuite(world: World, times: AlertTimes, options: SuiteOptions): Parties {
  const suite = createSuite({ workloads: ["register"], ...options });
  const { reference } = suite;
  const troubles = new Troubles();
  const inboxes = new Inboxes(world);
  const truth = new Truth(world, reference, inboxes, times);
  world.receivers.onAccepted = (accepted) => inboxes.take(accepted);

  const untold = (): string | null => {
    for (const check of failingIn(reference.state))
      for (const receiver of check.Status === "critical" ? EXACT : ["eager"])
        if (!inboxes.openAt(receiver).includes(subjectOf(check)!)) return `${receiver} lacks ${subjectOf(check)}`;
    return truth.undelivered();
  };
  const mend = (): void => {
    for (const check of failingIn(reference.state)) void troubles.set(check, "passing");
    for (const { Kind, Name } of reference.state.alerts())
      if (Kind === "service" && reference.state.countInstances(Name, false) === 0) void troubles.retire(Name);
    world.after(MEND_MS, mend);
  };
  const left = (): string | null => {
    // A group that faults have left with two voters rightly keeps this alert.
    const isSmall = world.group.servers.filter(({ voter }) => voter).length < 3;
    // A machine that is gone for good stays in the catalog as a failed node.
    const isDead = (subject: string): boolean =>
      subject.startsWith("node/s") && !world.nodes.some(({ name }) => subject === `node/${name}`) && isListed(subject);
    const isListed = (subject: string): boolean => reference.state.node(subject.slice("node/".length)).value !== null;
    const isOver = (subject: string): boolean =>
      subject === "datacenter/failure-tolerance" ? !isSmall : !isDead(subject);
    const [what] = [
      ...failingIn(reference.state).map((check) => `${subjectOf(check)} still fails`),
      ...reference.state.alerts().flatMap(({ Kind, Name, Summary }) => (isOver(`${Kind}/${Name}`) ? Summary : [])),
      ...reference.state.alertMessages().map(({ Receiver, Summary }) => `${Receiver} waits for: ${Summary}`),
      ...EXACT.flatMap((name) => inboxes.openAt(name).flatMap((each) => (isOver(each) ? `${name} has ${each}` : []))),
    ];
    return what ?? truth.undelivered();
  };
  const converged: Demand[] = [
    { checker: DELIVERED, withinMs: DELIVERY_MS, problem: untold },
    { checker: "nothing stays open or pending", withinMs: DELIVERY_MS, begin: mend, problem: left },
  ];
  return {
    workloads: [...suite.workloads, troubles],
    checkers: suite.checkers,
    operations: () => suite.operations() + troubles.answered,
    demands: { healed: [], writable: [], converged },
  };
}
