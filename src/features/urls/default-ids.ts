// A URL that is registered without an ID gets a default one, with a dash for each colon and slash. So two URLs can get
// the same ID. They are called namesakes here, and neither may replace the other.
import { toRegister } from "../../acl/rights.ts";
import { authorize } from "../../agent/actions/action.ts";
import type { Agent } from "../../agent/agent.ts";
import { serviceRegistration } from "../../agent/local/registration.ts";
import { defaultUrlId } from "../../client/discovery/url-service.ts";
import type { ServiceDefinition } from "../../config/definitions/service-definition.ts";
import type { Context } from "../../http/handler-context.ts";
import type { Reply } from "../../http/reply.ts";
import { fold } from "../../state/row-key.ts";
import { invalid } from "../../types/error.ts";
import type { NodeService } from "../../types/records.ts";
import { quote } from "../../util/quote.ts";

type UrlInstance = Pick<NodeService, "ID" | "Service" | "Address" | "Port" | "Meta">;

/** The URL that `registerUrl` was given, in one spelling. */
function urlOf({ Address, Meta }: UrlInstance, port: string): string {
  const host = Address.includes(":") ? `[${Address}]` : Address;
  return `${Meta?.["scheme"]}://${fold(host)}${port}${Meta?.["base_path"] ?? ""}`;
}

const fullUrlOf = (service: UrlInstance): string => urlOf(service, `:${service.Port}`);

/** True if the instance has the ID that `registerUrl` makes from its URL. */
export const hasDefaultId = (service: UrlInstance): boolean =>
  [urlOf(service, ""), fullUrlOf(service)].some((url) => fold(defaultUrlId(service.Service, url)) === fold(service.ID));

/** @throws OperationalError if `service` would replace another URL only because their default IDs are the same. */
export function refuseNamesake(service: UrlInstance, held: UrlInstance | null | undefined): void {
  if (!held || !hasDefaultId(service) || !hasDefaultId(held)) return;
  if (fullUrlOf(service) === fullUrlOf(held)) return;
  throw invalid(`Another URL has the same default ID, ${quote(service.ID)}: give this one an ID of its own`);
}

/** The registrations under way, by their place and folded ID. */
const underWay = new WeakMap<object, Map<string, UrlInstance[]>>();

/**
 * Holds a default ID for this URL until `register` has ended.
 * @param place an agent, or the leader's store
 * @throws OperationalError if a namesake holds it there.
 */
export async function whileHolding<T>(place: object, service: UrlInstance, register: () => T | Promise<T>): Promise<T> {
  if (!hasDefaultId(service)) return register();
  const id = fold(service.ID);
  const all = underWay.getOrInsertComputed(place, () => new Map());
  const holders = all.getOrInsert(id, []);
  refuseNamesake(service, holders[0]);
  holders.push(service);
  try {
    return await register();
  } finally {
    holders.pop();
    if (holders.length === 0) all.delete(id);
  }
}

/**
 * Runs a registration, unless the agent has a namesake of its URL or is registering one. A stack may replace any.
 * @throws OperationalError
 */
export async function unlessNamesake(
  agent: Agent,
  c: Context,
  definition: ServiceDefinition,
  register: () => Reply | Promise<Reply>,
): Promise<Reply> {
  const { service } = serviceRegistration(definition, "remote");
  if (c.query.has("take-over") || !hasDefaultId(service)) return register();
  await c.act(authorize, [toRegister(service.Service)]);
  await agent.local.load();
  for (const [id, record] of agent.local.state.services)
    if (fold(id) === fold(service.ID)) refuseNamesake(service, record.service);
  return whileHolding(agent, service, register);
}
