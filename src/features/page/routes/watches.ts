// /v1/watch/internal/ui: the streams that keep the page up to date.
import { eachRow, followList, keyedBy } from "../../../http/watch/sources.ts";
import { type WatchRoute, WATCH_PARAMS } from "../../../http/watch/routes.ts";
import type { LockedKey } from "../../../state/reads/kv.ts";
import { stringifyJson } from "../../../util/json.ts";
import { type ListedService, type NodeInfo, nodeInfoShape, uiNodes, uiServices } from "../endpoints/catalog.ts";
import { uiLocks } from "../endpoints/keys.ts";
import { summaryShape } from "../endpoints/service-summary.ts";
import { flatCatalog } from "./flat-catalog.ts";

const lockRows = keyedBy<LockedKey>(({ Key }) => Key);
const serviceRows = eachRow<ListedService>((service) => [service.Name, stringifyJson(summaryShape(service), false)]);
const nodeRows = eachRow<NodeInfo>((node) => [node.Node.Node, stringifyJson(nodeInfoShape(node), false)]);

/** The watches that exist for the page. */
export const pageWatches: readonly WatchRoute[] = [
  {
    path: "/v1/watch/internal/ui/locks",
    params: WATCH_PARAMS,
    summary: "Streams the locked keys, followed by every change; not in Consul",
    follow: (c) => followList(c, uiLocks, null, lockRows),
  },
  {
    path: "/v1/watch/internal/ui/services",
    params: ["filter", ...WATCH_PARAMS],
    summary: "Streams the services with counts of their checks, followed by every change; not in Consul",
    follow: (c) => followList(c, uiServices, c.query.get("filter") ?? "", serviceRows),
  },
  {
    path: "/v1/watch/internal/ui/nodes",
    params: ["filter", "flat", ...WATCH_PARAMS],
    summary: "Streams the nodes with their services and checks, followed by every change; not in Consul",
    follow(c) {
      const filter = c.query.get("filter") ?? "";
      return c.query.has("flat")
        ? followList(c, uiNodes, filter, flatCatalog, "flat-rows")
        : followList(c, uiNodes, filter, nodeRows);
    },
  },
];
