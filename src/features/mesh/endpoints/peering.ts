// The lists of cluster peering, which are always empty. They are queries, so that a tool's blocking query waits.
import { toRead } from "../../../acl/rights.ts";
import { everything, type QueryEndpoint } from "../../../endpoint/endpoint.ts";
import type { GatewayRoute } from "../../../endpoint/gateway-checks.ts";

const emptyList = (name: string, gateway: GatewayRoute): QueryEndpoint<null, readonly never[]> => ({
  kind: "query",
  name,
  gateway,
  needs: () => [toRead("peering")],
  visible: everything,
  run: () => ({ value: [], index: 1, topics: [] }),
  key: () => name,
});

/** The peerings. */
export const peeringList: QueryEndpoint<null, readonly never[]> = emptyList("mesh.peerings", { route: "/v1/peerings" });

/** The services that peers export to this cluster. */
export const importedServices: QueryEndpoint<null, readonly never[]> = emptyList("mesh.imported-services", {
  route: "/v1/imported-services",
});
