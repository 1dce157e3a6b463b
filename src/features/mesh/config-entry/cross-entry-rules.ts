// Checks a write or a deletion against the other entries. This happens before the log, so replication and
// restores are not affected.
import { fold } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import type { ConfigEntryInput } from "../../../types/records.ts";
import { quote } from "../../../util/quote.ts";
import { checkChains, type EntryView, LAYER_7, protocolOf, remembered } from "./chain-rules.ts";
import type { IngressListener } from "./gateway-rules.ts";
import type { IntentionSource, JwtRequirement } from "./intention-rules.ts";
import { items, WILDCARD } from "./rule-helpers.ts";

const INGRESS = "ingress-gateway";
const INTENTIONS = "service-intentions";

/**
 * Refuses a change that adds a conflict. Conflicts that are already stored block nothing, so they can be fixed.
 * @param entry the new entry, or null for a deletion.
 * @throws Error
 */
export function checkChange(state: StateStore, kind: string, name: string, entry: ConfigEntryInput | null): void {
  const before = remembered((...key) => state.configEntry(...key).value);
  const folded = fold(name);
  const after = remembered((...key) => (key[0] === kind && fold(key[1]) === folded ? entry : before(...key)));
  checkChains(state, kind, name, after);
  const all = (of: string): string[][] => state.configEntries(of).value.map(({ Name }) => [of, Name]);
  const affected = [
    [kind, name],
    ...(kind === "proxy-defaults" || kind === "jwt-provider" ? all(INTENTIONS) : [[INTENTIONS, name]]),
    ...(kind === INGRESS || kind === INTENTIONS ? [] : all(INGRESS)),
  ] as [string, string][];
  for (const key of affected) {
    const known = new Set(conflicts(before, before(...key), kind));
    for (const conflict of conflicts(after, after(...key), kind)) if (!known.has(conflict)) throw new Error(conflict);
  }
}

/** @param changed the kind of the entry that is written or deleted. */
function* conflicts(view: EntryView, entry: ConfigEntryInput | null, changed: string): Generator<string> {
  if (entry === null) return;
  const { Kind, Name } = entry;
  const speaks = (service: string): string =>
    `service ${quote(service)} has protocol ${quote(protocolOf(view, service))}, which`;
  if (entry["MutualTLSMode"] === "permissive" && !view("mesh", "mesh")?.["AllowEnablingPermissiveMutualTLS"])
    yield "MutualTLSMode can only be permissive while the mesh entry has AllowEnablingPermissiveMutualTLS";
  // A TCP listener can carry any protocol, as long as no request is routed or split.
  if (Kind === INGRESS)
    for (const { Protocol, Services } of items<IngressListener>(entry, "Listeners"))
      for (const { Name: service } of Services ?? [])
        if (
          service !== WILDCARD &&
          protocolOf(view, service) !== Protocol &&
          (Protocol !== "tcp" || view("service-router", service) || view("service-splitter", service))
        )
          yield `${speaks(service)} does not match defined listener protocol ${quote(Protocol)}`;
  if (Kind !== INTENTIONS) return;
  const permissions = items<IntentionSource>(entry, "Sources").flatMap(({ Permissions = [] }) => Permissions);
  if (permissions.length > 0 && !LAYER_7.has(protocolOf(view, Name)))
    yield `${speaks(Name)} is incompatible with L7 intentions permissions`;
  // Intentions are accepted before their provider exists, so only its deletion is refused.
  if (changed !== "jwt-provider") return;
  for (const { JWT } of [entry as { JWT?: JwtRequirement }, ...permissions])
    for (const { Name: provider = "" } of JWT?.Providers ?? [])
      if (!view("jwt-provider", provider))
        yield `the intentions of ${quote(Name)} need the jwt-provider ${quote(provider)} to exist`;
}
