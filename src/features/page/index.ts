// The web page's files, and the routes that exist for it. The page itself is in the top folder `page`. See DESIGN.md.
import { endpointsIn } from "../../endpoint/registry.ts";
import type { Feature } from "../../http/feature.ts";
import * as catalog from "./endpoints/catalog.ts";
import * as keys from "./endpoints/keys.ts";
import { sessionExpiry } from "./endpoints/session-expiry.ts";
import * as topology from "./endpoints/topology.ts";
import { consulUiRoutes } from "./routes/consul-ui.ts";
import { metricsProxyRoute } from "./routes/metrics-proxy.ts";
import { ownRoutes } from "./routes/own.ts";
import { pageWatches } from "./routes/watches.ts";
import { isPagePath, pageReply } from "./serve.ts";

/** The feature. */
export const page: Feature = {
  routes: [...consulUiRoutes, metricsProxyRoute, ...ownRoutes],
  watches: pageWatches,
  endpoints: [...endpointsIn(catalog, keys, topology), sessionExpiry],
  gatewayRoutes: [
    [/^session\.(expiry)$/, "internal/ui/session-$1"],
    [/^ui\.gateway-services$/, "internal/ui/gateway-services-nodes/*"],
    [/^ui\.(node|gateway-intentions|service-topology)$/, "internal/ui/$1/*"],
    [/^ui\.(.*)/, "internal/ui/$1"],
  ],
  attach: ({ config: { uiConfig }, platform }) => ({
    answer: (request, path) => (isPagePath(uiConfig, path) ? pageReply(uiConfig, platform, request, path) : null),
  }),
};
