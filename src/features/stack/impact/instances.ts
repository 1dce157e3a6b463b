// Copies a datacenter's instances, with their health, into an agent in memory, which can then show what a plan would
// break. It reads only Consul's API.
import { segment, type Transport } from "../../../client/transport.ts";
import { fold } from "../../../state/row-key.ts";
import type { HealthCheck } from "../../../types/records.ts";
import { URL_NODE } from "../../../types/url-node.ts";
import { type RecordBody, type PlannedChange, idOf } from "../types.ts";
import { forEach, nullIfFailed, nullIfRefused } from "./requests.ts";

interface Instance {
  readonly Node: { Node: string; Address?: string; Meta?: RecordBody; TaggedAddresses?: RecordBody };
  readonly Service: { ID: string; Service: string } & RecordBody;
  readonly Checks: readonly Pick<HealthCheck, "CheckID" | "Name" | "Status" | "ServiceID">[] | null;
}

/** The instances of some services, as far as the token sees them. */
export interface Seen {
  readonly instances: readonly Instance[];
  /** The services of which it may not see all. */
  readonly hidden: ReadonlySet<string>;
}

/** Stands for the nodes that the token cannot see. */
const HIDDEN_NODE = "hidden.plan.invalid";
/** Stands for the node on which a new URL will be registered. */
const NEW_URL_NODE = "urls.plan.invalid";
const QUESTIONS_MAX = 63;

/** Reads the services' instances and sidecars. */
export async function readInstances(live: Transport, services: Iterable<string>): Promise<Seen> {
  const instances = new Map<string, Instance>();
  const hidden = new Set<string>();
  const empty: string[] = [];
  await forEach(services, async (name) => {
    let found = 0;
    for (const area of ["service", "connect"]) {
      const read = await live.read<Instance[] | null>(`health/${area}/${segment(name)}`).catch(nullIfRefused);
      if (read === null || read.filteredByAcls) hidden.add(name);
      for (const each of read?.value ?? []) instances.set(JSON.stringify([each.Node.Node, each.Service.ID]), each);
      found += read?.value?.length ?? 0;
    }
    if (found === 0 && !hidden.has(name)) empty.push(name);
  });
  // An anonymous request is not told that its answer was filtered, and neither is anybody by an old Consul.
  for (let at = 0; at < empty.length; at += QUESTIONS_MAX) {
    const names = empty.slice(at, at + QUESTIONS_MAX);
    const questions = [["node", ""], ...names.map((name) => ["service", name])];
    const body = questions.map(([Resource, Segment]) => ({ Resource, Segment, Access: "read" }));
    const answers = await live
      .write<{ Allow: boolean }[]>("POST", "internal/acl/authorize", {}, {}, body)
      .catch(nullIfFailed);
    // ACLs are off.
    if (answers === null) break;
    for (const [place, name] of names.entries()) if (!answers[0]?.Allow || !answers[place + 1]?.Allow) hidden.add(name);
  }
  return { instances: [...instances.values()], hidden };
}

/**
 * Registers the instances as `changes` would leave them.
 * @returns the token to ask the agent with, from which the same services are hidden. Undefined if none is.
 */
export async function copyInstances(
  memory: Transport,
  seen: Seen,
  changes: readonly PlannedChange[],
): Promise<string | undefined> {
  const changed = new Map(changes.filter(({ action }) => action !== "keep").map((each) => [fold(idOf(each)), each]));
  const own = (await memory.read<{ Config: { NodeName: string } }>("agent/self")).value.Config.NodeName;
  const register = (body: RecordBody): Promise<void> => memory.write("PUT", "catalog/register", {}, {}, body);
  const standIn = (Node: string, Service: RecordBody): Promise<void> =>
    register({ Node, Address: "192.0.2.1", Service });
  const hidden = new Set(seen.hidden);
  await forEach(seen.instances, async ({ Node, Service, Checks }) => {
    const ids = [`node ${Node.Node}`, `service ${Node.Node}/${Service.ID}`, `url ${Service.ID}`];
    const [node, service, namesake] = ids.map((id) => changed.get(fold(id)));
    // Other agents may have an instance with the same ID.
    const url =
      namesake?.before && namesake.before["URL"] === (Service["Meta"] as RecordBody | null)?.["url"]
        ? namesake
        : undefined;
    if ([node, service, url].some((change) => change?.action === "delete")) return;
    const checks = (Checks ?? []).filter(({ CheckID }) =>
      [node, service].every((change) => keepsStatus(change, CheckID)),
    );
    const copy = await register({
      // The agent would replace what is on its own node, and the results of the URLs' checks.
      Node: [fold(own), URL_NODE].includes(fold(Node.Node)) ? `${Node.Node}.plan.invalid` : Node.Node,
      Address: Node.Address || "192.0.2.1",
      NodeMeta: Node.Meta,
      TaggedAddresses: Node.TaggedAddresses,
      SkipNodeUpdate: node !== undefined,
      Service: service?.after?.["Service"] ?? { ...Service, ...(url?.after && urlService(url.after)) },
      // A leader removes a node that has the check "serfHealth" and is no member.
      Checks: checks.map(({ CheckID, Name, Status, ServiceID }) => ({
        CheckID: CheckID === "serfHealth" ? "member" : CheckID,
        Name,
        Status,
        ServiceID,
      })),
    }).catch(nullIfFailed);
    if (copy === null)
      hidden.add(
        (Service["Proxy"] as { DestinationServiceName?: string } | null)?.DestinationServiceName || Service.Service,
      );
  });
  // Nothing is known against a new URL, and its check cannot run here.
  const urls = changes.filter(({ kind, action }) => kind === "url" && action === "add");
  await forEach(urls, ({ name, after }) => standIn(NEW_URL_NODE, { ID: name, ...urlService(after!) }));
  if (hidden.size === 0) return undefined;
  await forEach(hidden, (Service) => standIn(HIDDEN_NODE, { Service }));
  const Rules = `service_prefix "" { policy = "read" }\nnode_prefix "" { policy = "read" }\nnode "${HIDDEN_NODE}" { policy = "deny" }`;
  const { ID } = await memory.write<{ ID: string }>("PUT", "acl/policy", {}, {}, { Name: "plan-hidden-nodes", Rules });
  return (await memory.write<{ SecretID: string }>("PUT", "acl/token", {}, {}, { Policies: [{ ID }] })).SecretID;
}

const urlService = ({ Name, Tags, Meta }: RecordBody): RecordBody => ({ Service: Name, Tags, Meta });

/** False if the change removes the check, or sets another status. */
function keepsStatus(change: PlannedChange | undefined, id: string): boolean {
  const [old, next] = [change?.before, change?.after].map((body) =>
    (body?.["Checks"] as HealthCheck[] | null | undefined)?.find(({ CheckID }) => CheckID === id),
  );
  return old === undefined || (next !== undefined && next.Status === old.Status);
}
