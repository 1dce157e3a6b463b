// /v1/openapi.json: the description of the API. It holds no data, so it needs no token.
import type { RouteRow } from "../route-table.ts";

/** The route of the OpenAPI document. */
export const openApiRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/openapi.json",
    params: [],
    summary: "Describes this API in OpenAPI 3.1; not in Consul",
    handle: async (c) => (await import("./openapi-document.ts")).documentReply(c.query.has("pretty")),
  },
];
