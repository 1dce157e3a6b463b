// A rule of Consul's that the rehearsal must add, because it runs on Proconsul, which lacks the rule: the service of an
// ingress gateway's TCP listener must speak TCP. No state between two writes of a plan may break that rule, unless the
// first or the last state does.
import type { ConfigEntryInput } from "../../types/records.ts";
import { protocolOf } from "../mesh/config-entry/chain-rules.ts";
import { readConfigEntry } from "../mesh/endpoints/config-entry.ts";
import { listIn } from "./bodies.ts";
import type { RecordWrite } from "./kinds/kind.ts";

const INGRESS = "ingress-gateway/";
const MATTERS = /^(?:ingress-gateway|service-defaults|proxy-defaults)\//;

const matters = ({ kind, name }: RecordWrite): boolean => kind === "config" && MATTERS.test(name);

function entryOf({ body }: RecordWrite): ConfigEntryInput | null {
  try {
    return body && readConfigEntry(body);
  } catch {
    // The rehearsal refuses it.
    return null;
  }
}

/** Follows the entries that the rule is about. */
export class StrictIngress {
  readonly #entries = new Map<string, ConfigEntryInput | null>();
  readonly #gateways: readonly string[];
  readonly #allowed: ReadonlySet<string>;

  constructor(start: readonly RecordWrite[], goals: readonly RecordWrite[]) {
    const names = [...start, ...goals].filter(matters).map(({ name }) => name);
    this.#gateways = [...new Set(names)].filter((name) => name.startsWith(INGRESS));
    for (const step of start) this.note(step);
    this.#allowed = new Set([...this.#breachesAfter([]), ...this.#breachesAfter(goals)]);
  }

  /** The step has been accepted. */
  note(step: RecordWrite): void {
    if (this.#gateways.length > 0 && matters(step)) this.#entries.set(step.name, entryOf(step));
  }

  /** Why the step must wait, or undefined. */
  objectionTo(step: RecordWrite): string | undefined {
    return matters(step) ? this.#breachesAfter([step]).find((breach) => !this.#allowed.has(breach)) : undefined;
  }

  #breachesAfter(steps: readonly RecordWrite[]): string[] {
    if (this.#gateways.length === 0) return [];
    const changed = new Map(steps.filter(matters).map((step) => [step.name, entryOf(step)]));
    const entry = (name: string): ConfigEntryInput | null =>
      (changed.has(name) ? changed : this.#entries).get(name) ?? null;
    return this.#gateways.flatMap((gateway) =>
      listIn(entry(gateway), "Listeners")
        .filter(({ Protocol }) => (Protocol || "tcp") === "tcp")
        .flatMap((listener) => listIn(listener, "Services").map(({ Name }) => String(Name)))
        .filter((service) => protocolOf((kind, name) => entry(`${kind}/${name}`), service) !== "tcp")
        .map((service) => `${gateway} has a TCP listener for ${service}, which has another protocol`),
    );
  }
}
