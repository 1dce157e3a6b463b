// Service summaries for the web UI: instances grouped by service, with check counts.
import { proxied } from "../../../endpoint/api-format.ts";
import type { InstanceHealth } from "../../../state/reads/results.ts";
import type { HealthCheck } from "../../../types/records.ts";
import { sorted, type Work } from "../../../util/interruptible-work.ts";

/** A service in a list. */
export interface ServiceSummary {
  Kind: string;
  Name: string;
  Datacenter: string;
  Tags: string[];
  Nodes: string[];
  ExternalSources: string[];
  InstanceCount: number;
  ChecksPassing: number;
  ChecksWarning: number;
  ChecksCritical: number;
  GatewayConfig: { AssociatedServiceCount?: number; Addresses?: string[] };
  TransparentProxy: boolean;
  ConnectNative: boolean;
}

/** Consul omits an empty kind and returns null for empty lists. */
export const summaryShape = ({
  Kind,
  Tags,
  Nodes,
  ExternalSources,
  ...rest
}: ServiceSummary): Record<string, unknown> => ({
  ...(Kind === "" ? {} : { Kind }),
  Tags: Tags.length === 0 ? null : Tags,
  Nodes: Nodes.length === 0 ? null : Nodes,
  ExternalSources: ExternalSources.length === 0 ? null : ExternalSources,
  ...rest,
});

/** The meta key that names the external system a service was registered from. */
const EXTERNAL_SOURCE = "external-source";

/** Groups instances by service. */
export class Summaries {
  readonly #summaries = new Map<string, ServiceSummary>();
  readonly #checks = new Map<string, HealthCheck[]>();
  readonly #proxies = new Map<string, boolean>();

  add({ Node: node, Service: service, Checks }: InstanceHealth): void {
    const summary = this.of(service.Service);
    summary.Kind = service.Kind;
    summary.Datacenter = node.Datacenter;
    summary.InstanceCount += 1;
    // `list` removes duplicates. Searching for them here would take a second for a few thousand instances.
    summary.Nodes.push(node.Node);
    for (const tag of service.Tags) summary.Tags.push(tag);
    const source = service.Meta?.[EXTERNAL_SOURCE] ?? "";
    if (source !== "") summary.ExternalSources.push(source);
    if (service.Connect["Native"] === true) summary.ConnectNative = true;
    this.#note(service.Service, Checks);
    const target = proxied(service);
    if (target === "") return;
    // A proxy's checks also count for its service. A service is transparent only if all of its proxies are.
    this.of(target).TransparentProxy = service.Proxy["Mode"] === "transparent" && this.#proxies.get(target) !== false;
    this.#proxies.set(target, this.of(target).TransparentProxy);
    this.#note(target, Checks);
  }

  of(name: string): ServiceSummary {
    let summary = this.#summaries.get(name);
    if (summary === undefined) {
      summary = {
        Kind: "",
        Name: name,
        Datacenter: "",
        Tags: [],
        Nodes: [],
        ExternalSources: [],
        InstanceCount: 0,
        ChecksPassing: 0,
        ChecksWarning: 0,
        ChecksCritical: 0,
        GatewayConfig: {},
        TransparentProxy: false,
        ConnectNative: false,
      };
      this.#summaries.set(name, summary);
    }
    return summary;
  }

  hasProxy(name: string): boolean {
    return this.#proxies.has(name);
  }

  /** Counts the checks and returns the summaries, sorted by name. */
  *list(): Work<ServiceSummary[]> {
    const list = yield* sorted([...this.#summaries.values()], (a, b) => (a.Name < b.Name ? -1 : 1));
    for (const summary of list) {
      summary.Nodes = distinct(summary.Nodes).sort();
      summary.Tags = distinct(summary.Tags).sort();
      summary.ExternalSources = distinct(summary.ExternalSources);
      for (const { Status } of new Set(this.#checks.get(summary.Name))) {
        if (Status === "passing") summary.ChecksPassing += 1;
        else if (Status === "warning") summary.ChecksWarning += 1;
        else summary.ChecksCritical += 1;
      }
      yield 1 + summary.InstanceCount;
    }
    return list;
  }

  #note(service: string, checks: readonly HealthCheck[]): void {
    let known = this.#checks.get(service);
    if (known === undefined) this.#checks.set(service, (known = []));
    for (const check of checks) known.push(check);
  }
}

const distinct = (list: readonly string[]): string[] => [...new Set(list)];
