// The token for the watches that a server had at its adoption. Without it, ACLs would give their handlers empty lists.
// It reads only what they watch, and no other watch uses it.
import type { AgentConfig } from "../../../config/config-types.ts";
import type { WatchDefinition } from "../../../config/definitions/watch-definition.ts";
import type { Blobs } from "../../../platform.ts";
import { fold } from "../../../state/row-key.ts";
import type { StateStore } from "../../../state/store.ts";
import { text } from "../../../util/bytes.ts";
import { quote } from "../../../util/quote.ts";
import { list, record, text as string } from "../../../util/shape-check.ts";
import { FILES, parseOwn } from "../init-files.ts";

/** What its file holds. */
export interface WatchToken {
  readonly secret: string;
  /** Those of the policy that the bootstrap creates. */
  readonly rules: string;
  /** The watches that use it, by `subjectOf`. */
  readonly subjects: readonly string[];
}

const form = record<WatchToken>({ secret: string, rules: string, subjects: list(string) });

/** What decides the rights that a watch needs. So its handler and its filter may change. */
const subjectOf = ({ type, key, prefix, service, name, serviceId }: WatchDefinition): string =>
  JSON.stringify([type, key, prefix, service, name, serviceId]);

/** The token is local, so it cannot serve a watch of another datacenter. */
const isAdoptable = (watch: WatchDefinition, datacenter: string): boolean =>
  watch.token === "" && ["", datacenter].includes(watch.datacenter.toLowerCase());

/** Null if no watch needs it. @param config is that of the secured agent */
export function newWatchToken(config: AgentConfig, store: StateStore, secret: string): WatchToken | null {
  const watches = config.watches.filter((watch) => isAdoptable(watch, config.datacenter));
  if (watches.length === 0) return null;
  const rules = new Set(watches.flatMap((watch) => rulesOf(watch, config, store)));
  return { secret, rules: [...rules].join(""), subjects: [...new Set(watches.map(subjectOf))] };
}

/** Null if the server has none. @throws OperationalError if the file is damaged. */
export async function readWatchToken(blobs: Blobs): Promise<WatchToken | null> {
  const bytes = await blobs.read(FILES.watchToken);
  return bytes === null ? null : parseOwn(FILES.watchToken, text(bytes), form);
}

/** The secret if the token was made for this watch, and otherwise "". */
export const secretFor = (watch: WatchDefinition, { secret, subjects }: WatchToken, datacenter: string): string =>
  isAdoptable(watch, datacenter) && subjects.includes(subjectOf(watch)) ? secret : "";

const rule = (resource: string, name: string, policy = "read"): string =>
  `${resource} ${quote(name)} { policy = "${policy}" }\n`;

function rulesOf(watch: WatchDefinition, config: AgentConfig, store: StateStore): string[] {
  const nodes = rule("node_prefix", "");
  const services = rule("service_prefix", "");
  // A key's rule takes precedence over a prefix of the same name, so it must not grant less.
  const ofKeys = config.acl.enableKeyListPolicy ? "list" : "read";
  switch (watch.type) {
    case "key":
      return [rule("key", watch.key, ofKeys)];
    case "keyprefix":
      return [rule("key_prefix", watch.prefix, ofKeys)];
    case "nodes":
      return [nodes];
    case "services":
      return [services, nodes];
    case "service":
    case "checks":
      if (watch.service === "") return [services, nodes];
      return [...spellingsOf(watch.service, store).map((name) => rule("service", name)), nodes];
    case "event":
      return [rule(watch.name === "" ? "event_prefix" : "event", watch.name)];
    case "agent_service": {
      const configured = config.services.find(({ id }) => id === watch.serviceId)?.name;
      const registered = store.instance(config.nodeName, watch.serviceId)?.Service;
      return [rule("service", configured ?? registered ?? watch.serviceId)];
    }
    case "connect_roots":
    case "connect_leaf":
      // An agent's configuration cannot have these.
      return [];
  }
}

/** The catalog ignores the case of a name, but a rule does not. */
function spellingsOf(service: string, store: StateStore): string[] {
  const names = store
    .nodes()
    .value.flatMap(({ Node }) => store.nodeServices(Node).value?.Services.map(({ Service }) => Service) ?? []);
  return [service, ...names.filter((name) => fold(name) === fold(service))];
}
