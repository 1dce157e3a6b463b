// Adapts a request for a new session before it is relayed to Consul. Consul would bind the session to the node of the
// Consul agent that gets the request, and to `serfHealth`, which a machine that has moved to Proconsul lacks there.
import type { Agent } from "../../../agent/agent.ts";
import { SERF_HEALTH } from "../../../server/leader/member-to-catalog.ts";
import { text } from "../../../util/bytes.ts";
import { parseJsonBody } from "../../../util/json.ts";
import type { ConsulCall } from "../agent-migration.ts";
import { putCall } from "./consul-api.ts";
import { MOVED_CHECK } from "./compare-rows.ts";

/** Returns the adapted request. A malformed one stays as it is, for Consul to refuse. */
export function forSession({ config, lan }: Agent, call: ConsulCall): ConsulCall {
  const fields = fieldsOf(call.body);
  if (fields === null) return call;
  const given = fields.get("node") ?? "";
  const node = given === "" ? config.nodeName : given;
  const member = lan.pool.members.find(({ name, status }) => name === node && status === "alive");
  if (member === undefined) return call;
  fields.set("node", node);
  const checks = fields.get("checks");
  // An empty legacy list disables the default check. A non-empty one adds to it.
  const standard = Array.isArray(checks) && checks.length === 0 ? [] : [SERF_HEALTH];
  fields.set("nodechecks", renamed(fields.get("nodechecks") ?? standard));
  if (checks !== undefined) fields.set("checks", renamed(checks));
  return { ...putCall(call.target, Object.fromEntries(fields)), node: member.name };
}

const renamed = (ids: unknown): unknown =>
  Array.isArray(ids) ? ids.map((id: unknown) => (id === SERF_HEALTH ? MOVED_CHECK : id)) : ids;

/** Names are in lower case, because Consul ignores their case. */
function fieldsOf(body: Uint8Array | undefined): Map<string, unknown> | null {
  try {
    const value = body === undefined || body.length === 0 ? {} : (parseJsonBody(text(body)) ?? {});
    if (typeof value !== "object" || Array.isArray(value)) return null;
    return new Map(Object.entries(value).map(([name, field]) => [name.toLowerCase(), field]));
  } catch {
    return null;
  }
}
