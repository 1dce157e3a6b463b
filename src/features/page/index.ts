// The web UI's files, and the routes that exist for it. The UI itself is in the top folder `page`. See DESIGN.md.
import { refuseBlocked } from "../../http/access-guard.ts";
import type { Feature } from "../../http/feature.ts";
import { isPagePath, pageReply } from "./serve.ts";

/** The feature. */
export const page: Feature = {
  gatewayRoutes: [
    [/^session\.(expiry)$/, "internal/ui/session-$1"],
    [/^ui\.gateway-services$/, "internal/ui/gateway-services-nodes/*"],
    [/^ui\.(node|gateway-intentions|service-topology)$/, "internal/ui/$1/*"],
    [/^ui\.(.*)/, "internal/ui/$1"],
  ],
  checkAtGateway({ httpConfig }, { endpoint }) {
    if (endpoint.name.startsWith("ui.acl-")) refuseBlocked(httpConfig.blockEndpoints, "/v1/acl/tokens", false);
  },
  attach: ({ config: { uiConfig }, platform }) => ({
    answer: (request, path) => (isPagePath(uiConfig, path) ? pageReply(uiConfig, platform, request, path) : null),
  }),
};
