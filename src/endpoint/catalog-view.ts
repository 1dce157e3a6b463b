// The input of the web UI's summaries. Counts, tags and node names cannot be filtered after they are summed up, so an
// asker's summaries are computed from the part of the catalog that it may see.
import { ALL_RIGHTS, type Rights } from "../acl/rights.ts";
import type { InstanceHealth, Read } from "../state/read.ts";
import type { StateStore } from "../state/store.ts";
import { type GatewayLink, gatewayLinks } from "./gateways.ts";
import { allInstances, joined, proxied } from "./ui-summary.ts";
import { keep, seesService, visibleInstances } from "./visible.ts";

/** The instances and gateway links that one asker may see. */
export interface CatalogView {
  readonly instances: readonly InstanceHealth[];
  readonly links: readonly GatewayLink[];
  /** True if nothing is hidden. */
  readonly isWhole: boolean;
  /** True if the asker may read the service. A visible proxy can name a hidden one. */
  sees(service: string): boolean;
}

/** Reads the catalog with the given rights. */
export function catalogView(state: StateStore, rights: Rights = ALL_RIGHTS): Read<CatalogView> {
  const [all, allLinks] = [allInstances(state), gatewayLinks(state)];
  const sees = (service: string): boolean => seesService(rights, service);
  const instances = visibleInstances(all.value, rights);
  const links = keep(allLinks.value, ({ gateway, service }) => sees(gateway) && sees(service));
  const isWhole =
    instances === all.value &&
    links === allLinks.value &&
    instances.every(({ Service }) => sees(proxied(Service) || Service.Service));
  return joined({ instances, links, isWhole, sees }, all, allLinks);
}
