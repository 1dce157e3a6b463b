// Tells the operator of an adopted server what stops working without their help.
import { blobName } from "../../../agent/local/persistence.ts";
import { printableLine } from "../../../cli/escape-control-characters.ts";
import { some } from "../../../doctor/finding.ts";
import type { Blobs } from "../../../platform.ts";
import type { StateStore } from "../../../state/store.ts";
import { AGENT_FILE } from "../init/initialize.ts";

/** @param configFiles the names in the configuration directory */
export async function adoptionNotes(
  store: StateStore,
  node: string,
  blobs: Blobs,
  configDir: string,
  configFiles: readonly string[],
): Promise<string[]> {
  const stored = new Set(await blobs.list("services/"));
  const services = (store.nodeServices(node).value?.Services ?? []).filter(({ ID }) => ID !== "consul");
  const fromFiles = services.filter(({ ID }) => !stored.has(blobName("services/", ID)));
  const agents = store.nodes().value.filter(({ Node }) => Node !== node && store.check(Node, "serfHealth") !== null);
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
      agents.map(({ Node }) => Node),
    ),
    ...(store.federation().value === null ? [] : ["Other datacenters are cut off, because they lack the new keys."]),
    ...listing(
      "Remove bootstrap, bootstrap_expect, encrypt and old addresses from your own files",
      configFiles.filter((name) => name !== AGENT_FILE && /\.(?:hcl|json)$/.test(name)),
    ),
  ];
}

const listing = (start: string, names: readonly string[]): string[] =>
  names.length === 0 ? [] : [printableLine(`${start}: ${some([...new Set(names)])}.`)];
