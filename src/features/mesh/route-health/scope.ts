// For /v1/routes/health?service=…: which services' routes have to be checked, and which writes can change the answer.
import { fold } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import { configEntryTopic, configTermTopic, linkTerm } from "../../../state/tables/config.ts";
import { type EntryView, visitReach } from "../config-entry/chain-reach.ts";
import { ROUTING_KINDS } from "../config-entry/chain-rules.ts";
import { Chains, ENTRY_TOPICS } from "./chains.ts";
import { topicsOfService } from "./instances.ts";

/** Following more entries would take too long, so such a question depends on all routes. */
const LOOKUPS_MAX = 8192;

/** The routed services to check, sorted, and the topics of all that their check may read. */
export interface Scope {
  readonly routed: readonly string[];
  readonly topics: readonly string[];
}

/** @param service "" for all routes. */
export function scopeOf(state: StateStore, datacenter: string, service: string): Scope {
  const narrow = service === "" ? null : around(state, service);
  if (narrow !== null) return narrow;
  const { routed, named } = Chains.of(state, datacenter);
  return { routed, topics: [...ENTRY_TOPICS, ...[...named].flatMap(topicsOfService)] };
}

/** Null if it is too large. */
function around(state: StateStore, service: string): Scope | null {
  // Without entries of a kind, a stored table is not loaded.
  const view: EntryView = (kind, name) => (state.hasConfigEntries(kind) ? state.configEntry(kind, name).value : null);
  const topics = new Set<string>();
  let lookups = 0;
  // Requests pass through the splitters and resolvers of other services, but not through their routers.
  const roots = new Set([fold(service)]);
  const passed = new Set([fold(service)]);
  for (const name of passed)
    for (const kind of ROUTING_KINDS) {
      topics.add(configTermTopic(kind, linkTerm(name)));
      const entries = state.hasConfigEntries(kind) ? state.configEntriesWith(kind, linkTerm(name)).value : [];
      if ((lookups += 1 + entries.length) > LOOKUPS_MAX) return null;
      for (const { Name } of entries) {
        roots.add(fold(Name));
        if (kind !== "service-router") passed.add(fold(Name));
      }
    }
  // Whether a service has an outage depends on all of its ways, not only on those that were asked about.
  const visit = (kind: string, name: string): boolean => {
    if (kind !== "proxy-defaults") topics.add(configEntryTopic(kind, name));
    if (kind === "service-resolver") for (const topic of topicsOfService(name)) topics.add(topic);
    return (lookups += 1) <= LOOKUPS_MAX;
  };
  for (const root of roots) if (!visitReach(view, root, visit)) return null;
  const routed = [...roots].flatMap((root) => ROUTING_KINDS.flatMap((kind) => view(kind, root)?.Name ?? []).slice(-1));
  return { routed: routed.sort(), topics: [...topics] };
}
