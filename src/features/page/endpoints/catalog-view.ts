// The input of the web UI's summaries. Counts, tags and node names cannot be filtered after they are summed up, so a
// token's summaries are computed from the part of the catalog that it may see.
import type { Rights } from "../../../acl/rights.ts";
import { proxied } from "../../../endpoint/api-format.ts";
import { seesInstance, seesService } from "../../../endpoint/acl-filter.ts";
import { type InstanceHealth, joined, type StoreRead } from "../../../state/reads/results.ts";
import { keyOf } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import { CHECKS_TOPIC } from "../../../state/tables/checks.ts";
import { NODES_TOPIC } from "../../../state/tables/nodes.ts";
import { INSTANCES_TOPIC, SERVICES_TOPIC } from "../../../state/tables/services.ts";
import { connectTopic, serviceTopic } from "../../../state/topic.ts";
import type { Work } from "../../../util/interruptible-work.ts";
import { GatewayLinks } from "../../mesh/endpoints/gateway-links.ts";

/** The topics of a read that joins all three tables. */
export const CATALOG_TOPICS: readonly string[] = [NODES_TOPIC, INSTANCES_TOPIC, CHECKS_TOPIC];

/** The `rows` of such a read. */
export const catalogRows = (state: StateStore): number => state.catalogRows("nodes", "services", "checks");

type Instances = { instances(): Iterable<InstanceHealth> };

/** More instances than this are not collected in one turn. They are taken from a snapshot of the whole catalog. */
const COLLECTED_MAX = 2048;

/** The instances and gateway links at one index. */
export class CatalogView {
  readonly links: GatewayLinks;
  readonly #catalog: Instances;

  private constructor(catalog: Instances, links: GatewayLinks) {
    this.#catalog = catalog;
    this.links = links;
  }

  static read(state: StateStore): StoreRead<CatalogView> {
    const catalog = state.catalogSnapshot(SERVICES_TOPIC, ...CATALOG_TOPICS);
    const links = GatewayLinks.read(state);
    return joined(new CatalogView(catalog.value, links.value), catalog, links);
  }

  /** A view that has at least the instances of these services and their proxies, and depends only on them. */
  static of(state: StateStore, services: ReadonlySet<string>, links: GatewayLinks): StoreRead<CatalogView> {
    const names = [...services];
    const count = (name: string): number => 1 + state.countInstances(name, false) + state.countInstances(name, true);
    const isSmall = names.reduce((sum, name) => sum + count(name), 0) <= COLLECTED_MAX;
    const catalog = isSmall ? collected(state, names) : state.catalogSnapshot(...CATALOG_TOPICS).value;
    const topics = names.flatMap((name) => [serviceTopic(name), connectTopic(name)]);
    return state.alsoOn({ value: new CatalogView(catalog, links), index: 1, topics: [] }, topics);
  }

  /** Visits the instances that the token may see. Returns true if anything is hidden from it. */
  *visitInstances(rights: Rights, visit: (instance: InstanceHealth) => void): Work<boolean> {
    let isFiltered = false;
    for (const instance of this.#catalog.instances()) {
      const isVisible = seesInstance(rights, instance);
      if (isVisible) visit(instance);
      // A visible proxy can name a hidden service.
      isFiltered ||= !isVisible || !seesService(rights, proxied(instance.Service) || instance.Service.Service);
      yield 1 + instance.Checks.length;
    }
    return isFiltered;
  }
}

/** The instances of the services and of their proxies, in the order of a snapshot. */
function collected(state: StateStore, services: readonly string[]): Instances {
  const found = new Map<string, InstanceHealth>();
  for (const name of services)
    for (const connect of [false, true])
      for (const each of state.healthService(name, { connect }).value)
        found.set(keyOf(each.Service.Node, each.Service.ID), each);
  return { instances: () => [...found.keys()].sort().map((key) => found.get(key)!) };
}
