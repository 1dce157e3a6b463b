// The web UI's files, and the routes that exist for it. The UI itself is in the top folder `page`. See DESIGN.md.
import type { Feature } from "../../http/feature.ts";
import { isPagePath, pageReply } from "./serve.ts";

/** The feature. */
export const page: Feature = {
  attach: ({ config: { uiConfig }, platform }) => ({
    answer: (request, path) => (isPagePath(uiConfig, path) ? pageReply(uiConfig, platform, request, path) : null),
  }),
};
