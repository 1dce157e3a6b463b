// The metrics of one route: its latency and, for the catalog, Consul's `client.api` counters.
import type { Counter, Labels, Meter, Sample } from "../util/metric-instruments.ts";
import type { RouteRow } from "./route-table.ts";

/** The routes that have counters, with the last part of their names. */
export const CATALOG_NAMES: ReadonlyMap<string, string> = new Map([
  ["/v1/catalog/register", "catalog_register"],
  ["/v1/catalog/deregister", "catalog_deregister"],
  ["/v1/catalog/datacenters", "catalog_datacenters"],
  ["/v1/catalog/nodes", "catalog_nodes"],
  ["/v1/catalog/services", "catalog_services"],
  ["/v1/catalog/service/*", "catalog_service_nodes"],
  ["/v1/catalog/connect/*", "catalog_connect_service_nodes"],
  ["/v1/catalog/node/*", "catalog_node_services"],
  ["/v1/catalog/node-services/*", "catalog_node_service_list"],
  ["/v1/catalog/gateway-services/*", "catalog_gateway_services"],
]);

/** Records the requests of one route. */
export class RouteMetrics {
  readonly #times: Sample;
  readonly #counters: Record<"all" | "succeeded" | "failed", Counter> | null = null;

  constructor(meter: Meter, { method, path }: RouteRow, nodeName: string) {
    // As in Consul's labels, an underscore replaces the path argument.
    this.#times = meter.sample("api.http", "Time it takes to answer an API request, by method and path", [
      ["method", method],
      ["path", path.slice(1).replaceAll("/", ".").replace("*", "_")],
    ]);
    const name = CATALOG_NAMES.get(path);
    if (name === undefined) return;
    // Consul counts the outcomes of mesh queries with those of service queries.
    const outcome = name.replace("connect_", "");
    const labels: Labels = [["node", nodeName]];
    const help = `requests to ${path.replace("/*", "")}`;
    this.#counters = {
      all: meter.counter(`client.api.${name}`, `Counts ${help}`, labels),
      succeeded: meter.counter(`client.api.success.${outcome}`, `Counts successful ${help}`, labels),
      failed: meter.counter(`client.rpc.error.${outcome}`, `Counts failed ${help}`, labels),
    };
  }

  record(tookMs: number, isSuccess: boolean): void {
    this.#times.add(tookMs);
    const counters = this.#counters;
    if (counters === null) return;
    counters.all.add(1);
    (isSuccess ? counters.succeeded : counters.failed).add(1);
  }
}
