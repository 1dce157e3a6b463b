// Tells the operator of an adopted server what stops working without their help.
import { blobName } from "../../../agent/local/persistence.ts";
import { parseMemory } from "../../../agent/pool/saved-members.ts";
import { printableLine } from "../../../cli/escape-control-characters.ts";
import type { AgentConfig } from "../../../config/config-types.ts";
import { some } from "../../../doctor/finding.ts";
import type { Blobs } from "../../../platform.ts";
import { poolNodes } from "../../../server/leader/member-to-catalog.ts";
import type { StateStore } from "../../../state/store.ts";
import { text } from "../../../util/bytes.ts";

/** @param config has the server's names and its new address */
export async function adoptionNotes(
  store: StateStore,
  { nodeName: node, datacenter, advertiseAddress }: AgentConfig,
  blobs: Blobs,
  configDir: string,
): Promise<string[]> {
  const stored = new Set(await blobs.list("services/"));
  const services = (store.nodeServices(node).value?.Services ?? []).filter(({ ID }) => ID !== "consul");
  const fromFiles = services.filter(({ ID }) => !stored.has(blobName("services/", ID)));
  const hasMoved = store.nodeNamed(node)?.Address !== advertiseAddress;
  const moved = services.filter(({ Address }) => hasMoved && Address === "");
  const agents = poolNodes(datacenter, store, [node]);
  const wan = parseMemory(text((await blobs.read("serf/remote.snapshot")) ?? new Uint8Array()));
  const others = wan.members.filter(({ isAlive }) => isAlive).map(({ name }) => name.slice(name.lastIndexOf(".") + 1));
  return [
    "Every app that uses the HTTP API now needs a token, also to renew a lock or a TTL check. DNS needs none.",
    ...listing(
      "The services here stay registered, and their apps may need one",
      services.map(({ Service }) => Service),
    ),
    "Once the agent runs, make a token for each app, and put it in the app's CONSUL_HTTP_TOKEN:",
    "  proconsul acl token create-app NAME -write-keys FOLDER/",
    ...listing(
      `These services stay only if their files are in ${configDir}`,
      fromFiles.map(({ ID }) => ID),
    ),
    ...listing(
      "These agents are cut off until they join by invitation",
      agents.map(({ name }) => name),
    ),
    ...listing(
      `These services are now announced at ${advertiseAddress}, so they must listen there`,
      moved.map(({ ID }) => ID),
    ),
    ...listing(
      "These datacenters are cut off, because they lack the new keys",
      others.filter((name) => name !== datacenter),
    ),
    'A service mesh now denies every connection that no intention allows: see "proconsul intention create".',
  ];
}

const listing = (start: string, names: readonly string[]): string[] =>
  names.length === 0 ? [] : [printableLine(`${start}: ${some([...new Set(names)])}.`)];
