// The permissions that configuration entries need, by kind: https://developer.hashicorp.com/consul/api-docs/config
import { type Need, toRead, toWrite } from "../../acl/rights.ts";

const SERVICE_KINDS: ReadonlySet<string> = new Set([
  "service-defaults",
  "service-resolver",
  "service-router",
  "service-splitter",
]);

/** The needs of reading or writing one entry. */
export function entryNeeds(kind: string, name: string, access: "read" | "write"): Need[] {
  if (SERVICE_KINDS.has(kind)) return [{ resource: "service", name, access }];
  if (kind === "service-intentions") return [{ resource: "intention", name, access }];
  if (kind === "control-plane-request-limit") return [{ resource: "operator", name: "", access }];
  if (access === "write") return [toWrite("mesh")];
  if (kind === "proxy-defaults" || kind === "mesh") return [];
  return [kind.endsWith("-gateway") ? toRead("service", name) : toRead("mesh")];
}
