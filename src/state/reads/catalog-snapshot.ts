// The catalog at one index, for reads that take several turns. Taking it costs constant time.
import type { HealthCheck, Node, NodeService } from "../../types/records.ts";
import { fold, under } from "../row-key.ts";
import { collect, createOrderedMap, type OrderedMapSnapshot, valuesOf } from "../storage/ordered-map.ts";
import type { InstanceHealth } from "./results.ts";
import type { Tables } from "../tables.ts";
import { CHECKS_TOPIC } from "../tables/checks.ts";
import { NODES_TOPIC } from "../tables/nodes.ts";
import { INSTANCES_TOPIC } from "../tables/services.ts";

const EMPTY = createOrderedMap<never>();

/** Nodes, instances and checks that later writes do not affect. All lists are sorted by node, then by ID. */
export class CatalogSnapshot {
  readonly #nodes: OrderedMapSnapshot<Node>;
  readonly #services: OrderedMapSnapshot<NodeService>;
  readonly #checks: OrderedMapSnapshot<HealthCheck>;

  /** @param topics names the tables that are needed. The others look empty, and on storage they are not loaded. */
  constructor(tables: Tables, topics: readonly string[]) {
    this.#nodes = topics.includes(NODES_TOPIC) ? tables.nodes.records.snapshot() : EMPTY;
    this.#services = topics.includes(INSTANCES_TOPIC) ? tables.services.records.snapshot() : EMPTY;
    this.#checks = topics.includes(CHECKS_TOPIC) ? tables.checks.records.snapshot() : EMPTY;
  }

  nodes(): Iterable<Node> {
    return valuesOf(this.#nodes, "");
  }

  node(name: string): Node | null {
    return this.#nodes.get(fold(name)) ?? null;
  }

  servicesOn(node: string): NodeService[] {
    return collect(this.#services, under(fold(node)));
  }

  /** The checks of a node and of its instances. */
  checksOn(node: string): HealthCheck[] {
    return collect(this.#checks, under(fold(node)));
  }

  /** Every instance, with the checks of its node and then its own. */
  *instances(): Generator<InstanceHealth> {
    for (const node of this.nodes()) {
      const byInstance = new Map<string, HealthCheck[]>();
      for (const check of this.checksOn(node.Node)) {
        const id = fold(check.ServiceID);
        if (byInstance.get(id)?.push(check) === undefined) byInstance.set(id, [check]);
      }
      const ofNode = byInstance.get("") ?? [];
      for (const service of this.servicesOn(node.Node))
        yield { Node: node, Service: service, Checks: ofNode.concat(byInstance.get(fold(service.ID)) ?? []) };
    }
  }
}
