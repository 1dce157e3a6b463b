// The permissions that configuration entries need, by kind: https://developer.hashicorp.com/consul/api-docs/config
import { type Need, toRead, toWrite } from "../../../acl/rights.ts";
import type { ConfigEntryInput } from "../../../state/command.ts";
import type { StateStore } from "../../../state/store.ts";
import type { UserMap } from "../../../types/records.ts";
import type { ChainReference } from "./chain.ts";
import { items } from "./rule.ts";

const SERVICE_KINDS: ReadonlySet<string> = new Set([
  "service-defaults",
  "service-resolver",
  "service-router",
  "service-splitter",
]);

/** The permissions needed to read or write one entry. */
export function entryNeeds(kind: string, name: string, access: "read" | "write"): Need[] {
  if (SERVICE_KINDS.has(kind)) return [{ resource: "service", name, access }];
  if (kind === "service-intentions") return [{ resource: "intention", name, access }];
  if (kind === "control-plane-request-limit") return [{ resource: "operator", name: "", access }];
  if (access === "write") return [toWrite("mesh")];
  if (kind === "proxy-defaults" || kind === "mesh") return [];
  // Every proxy needs the providers in order to verify tokens.
  if (kind === "jwt-provider") return [{ ...toRead("mesh"), or: { ...toWrite("service"), scope: "any" } }];
  return [kind.endsWith("-gateway") ? toRead("service", name) : toRead("mesh")];
}

/** Like `entryNeeds`, but also covers the name as stored. The store ignores case, while ACL rules do not. */
export function storedEntryNeeds(state: StateStore, kind: string, name: string, access: "read" | "write"): Need[] {
  const stored = state.configEntry(kind, name).value?.Name ?? name;
  return [...new Set([name, stored])].flatMap((each) => entryNeeds(kind, each, access));
}

/** The permissions needed to store an entry. Sending traffic to another service needs read access to that service. */
export function entryWriteNeeds(state: StateStore, entry: ConfigEntryInput): Need[] {
  const others = targetsOf(entry)
    .map((target) => target?.Service || entry.Name)
    .filter((name) => name !== entry.Name);
  return [
    ...storedEntryNeeds(state, entry.Kind, entry.Name, "write"),
    ...[...new Set(others)].map((name) => toRead("service", name)),
  ];
}

function targetsOf(entry: ConfigEntryInput): (ChainReference | undefined)[] {
  if (entry.Kind === "service-router")
    return items<{ Destination?: ChainReference }>(entry, "Routes").map((route) => route.Destination);
  if (entry.Kind === "service-splitter") return items(entry, "Splits");
  if (entry.Kind !== "service-resolver") return [];
  const failovers = Object.values((entry["Failover"] ?? {}) as UserMap<ChainReference>);
  return [
    entry["Redirect"] as ChainReference | undefined,
    ...failovers,
    ...failovers.flatMap(({ Targets }) => Targets ?? []),
  ];
}
