// The routes and endpoints of the web UI.
import { endpointsIn } from "../../endpoint/endpoint-list.ts";
import type { Api } from "../../http/feature.ts";
import { aclPreview } from "./endpoints/acl-preview.ts";
import { uiTokens } from "./endpoints/acl-tokens.ts";
import * as catalog from "./endpoints/catalog.ts";
import * as keys from "./endpoints/keys.ts";
import { sessionExpiry } from "./endpoints/session-expiry.ts";
import * as topology from "./endpoints/topology.ts";
import { accessRoutes } from "./routes/access.ts";
import { consulUiRoutes } from "./routes/consul-ui.ts";
import { metricsProxyRoute } from "./routes/metrics-proxy.ts";
import { ownRoutes } from "./routes/page-only.ts";
import { pageWatches } from "./routes/watches.ts";

/** Listed in features/on-demand-api.ts. */
export const pageApi: Api = {
  routes: [...consulUiRoutes, metricsProxyRoute, ...ownRoutes, ...accessRoutes],
  watches: pageWatches,
  endpoints: [...endpointsIn(catalog, keys, topology), sessionExpiry, uiTokens, aclPreview],
};
