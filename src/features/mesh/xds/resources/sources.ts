// A "source" is a builder of xDS resources (source.ts). This is the one that a sidecar's stream starts with. Other
// clients get one for each name that they ask for, from proxyless.ts.
import { sidecarOf } from "./sidecar/sidecar.ts";
import type { RuleProblem, XdsSource } from "./source.ts";

/** The problems of a sidecar without a proxy. The feed knows this result by them. */
export const NOT_REGISTERED: readonly RuleProblem[] = [
  { effect: "denied", message: "No proxy with this ID is registered at this agent, so the sidecar gets no listeners" },
];

/** All resources of a sidecar. Once its proxy is deregistered, there are none. */
export function proxySource(id: string): XdsSource {
  return {
    key: JSON.stringify(["proxy", id]),
    isGuard: true,
    *build(mesh) {
      const proxy = mesh.proxy(id);
      if (proxy.state !== "loaded") return null;
      if (proxy.value === null) return { resources: [], problems: NOT_REGISTERED, parts: [] };
      return yield* sidecarOf(mesh, proxy.value);
    },
  };
}
