// The records for nodes without an agent, and for their services. A check's status and output are results, not
// settings, so a stack does not compare them.
import { segment, type Transport } from "../../../client/transport.ts";
import { URL_NODE } from "../../../types/url-node.ts";
import { quote } from "../../../util/quote.ts";
import { listIn, pruned, unindexed, without } from "../bodies.ts";
import type { RecordBody } from "../types.ts";
import { hidden, type KindApi, mapReads, pathFault, type WantedNames, type Present, readWhole } from "./kind.ts";

const AGENT_CHECK = "serfHealth";
/** consul-esm adds it to the nodes that it pings. */
const PING_CHECK = "externalNodeHealth";
const CHECK_SETTINGS = ["CheckID", "Name", "Notes", "Definition"];
const ALL = 'node_prefix "" read or service_prefix "" read';

function settingsOf(checks: readonly RecordBody[]): RecordBody[] {
  const sorted = checks.toSorted((a, b) => (String(a["CheckID"]) < String(b["CheckID"]) ? -1 : 1));
  return sorted.map((check) => Object.fromEntries(CHECK_SETTINGS.map((field) => [field, check[field]])));
}

function serviceOf(stored: RecordBody): RecordBody {
  // Servers assign these.
  const addresses = Object.entries(stored["TaggedAddresses"] ?? {}).filter(
    ([tag]) => !tag.startsWith("consul-virtual"),
  );
  return { ...without(unindexed(stored), "Datacenter"), TaggedAddresses: Object.fromEntries(addresses) };
}

/** The node's record, and those of its services. */
async function readNode(api: Transport, name: string): Promise<Present[]> {
  const fault = pathFault(name);
  if (fault !== undefined) return [{ kind: "node", name, body: {}, stored: {}, objection: fault }];
  const rights = `node ${quote(name)} read, or read on one of its services`;
  const { value, filteredByAcls } = await api.read<RecordBody | null>(`catalog/node/${segment(name)}`);
  if (filteredByAcls) throw hidden(rights);
  if (!value?.["Node"]) return [];
  const all = await readWhole(api, `health/node/${segment(name)}`, rights);
  const checks = Map.groupBy(
    all.filter(({ CheckID }) => CheckID !== PING_CHECK),
    ({ ServiceID }) => ServiceID,
  );
  const hasAgent = all.some(({ CheckID }) => CheckID === AGENT_CHECK);
  const objection = hasAgent ? { objection: `the agent on ${quote(name)} would undo the change` } : {};
  const node = value["Node"] as RecordBody;
  const { Node, Address, TaggedAddresses, Meta } = node;
  const own = checks.get("") ?? [];
  const body = pruned({ Address, TaggedAddresses, NodeMeta: Meta, Checks: settingsOf(own) });
  const services = Object.values((value["Services"] ?? {}) as Record<string, RecordBody>).map((service): Present => {
    const Checks = checks.get(service["ID"]) ?? [];
    return {
      kind: "service",
      name: `${Node}/${service["ID"]}`,
      body: pruned({ Node, Service: serviceOf(service), Checks: settingsOf(Checks) }),
      stored: { ...service, Node, Checks },
      ...objection,
    };
  });
  return [{ kind: "node", name: String(Node), body, stored: { ...node, Checks: own }, ...objection }, ...services];
}

async function nodesWithoutAgent(api: Transport): Promise<string[]> {
  const checks = await readWhole(api, "health/state/any", ALL);
  const agents = new Set(checks.filter(({ CheckID }) => CheckID === AGENT_CHECK).map(({ Node }) => Node));
  const nodes = await readWhole<{ Node: string }>(api, "catalog/nodes", ALL);
  return nodes.map(({ Node }) => Node).filter((name) => !agents.has(name) && name !== URL_NODE);
}

/** Sets the checks of a node or a service, and removes its others. An existing check keeps its status. */
function checkOperations(
  Node: unknown,
  ServiceID: unknown,
  body: RecordBody,
  present: Present | undefined,
): RecordBody[] {
  const before = new Map(listIn(present?.stored, "Checks").map((check) => [check["CheckID"], check]));
  const sets = listIn(body, "Checks").map((check) => {
    const { Status = check["Status"] ?? "critical", Output = check["Output"] } = before.get(check["CheckID"]) ?? {};
    before.delete(check["CheckID"]);
    return { Check: { Verb: "set", Check: { ...check, Node, ServiceID, Status, Output } } };
  });
  return [
    ...sets,
    ...Array.from(before.keys(), (CheckID) => ({ Check: { Verb: "delete", Check: { Node, CheckID } } })),
  ];
}

/** Reading nodes also returns their services. */
export const nodes: KindApi = {
  async read(api: Transport, names: WantedNames) {
    const all = names === null ? await nodesWithoutAgent(api) : [...names];
    return (await mapReads(all, (name) => readNode(api, name))).flat();
  },
  needs: (name, _body, access) => [{ resource: "node", name, access }],
  operations({ name, body }, present) {
    const { ID = "", ModifyIndex = 0 } = present?.stored ?? {};
    if (body === null) return [{ Node: { Verb: "delete-cas", Node: { Node: name, ModifyIndex } } }];
    const merged = (field: string): RecordBody => ({
      ...(present?.others?.[field] as RecordBody),
      ...(body[field] as RecordBody),
    });
    const maps = pruned({ TaggedAddresses: merged("TaggedAddresses"), Meta: merged("NodeMeta") });
    const Node = { ID, Node: name, Address: body["Address"], ...maps, ModifyIndex };
    return [{ Node: { Verb: "cas", Node } }, ...checkOperations(name, "", body, present)];
  },
};

/** They are read with their nodes. */
export const services: KindApi = {
  read: async () => [],
  needs(_name, body, access) {
    const name = (body?.["Service"] as RecordBody | undefined)?.["Service"];
    return name === undefined ? [] : [{ resource: "service", name: String(name), access }];
  },
  operations({ body }, present) {
    const { Node, ID, Service: name, ModifyIndex = 0 } = present?.stored ?? {};
    if (body === null) return [{ Service: { Verb: "delete-cas", Node, Service: { ID, Service: name, ModifyIndex } } }];
    const Service: RecordBody = { ...(body["Service"] as RecordBody), ModifyIndex };
    return [
      { Service: { Verb: "cas", Node: body["Node"], Service } },
      ...checkOperations(body["Node"], Service["ID"], body, present),
    ];
  },
};
