// The permissions that configuration entries need, by kind: https://developer.hashicorp.com/consul/api-docs/config
import { type Need, toRead } from "../../../acl/rights.ts";
import { entryNeeds } from "../../../endpoint/config-entries.ts";
import type { StateStore } from "../../../state/store.ts";
import type { ConfigEntryInput, UserMap } from "../../../types/records.ts";
import type { ChainReference } from "./chain-rules.ts";
import { items } from "./rule-helpers.ts";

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
