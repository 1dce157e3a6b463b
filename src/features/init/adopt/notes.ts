// Tells the operator of an adopted server what stops working without their help.
import { blobName } from "../../../agent/local/persistence.ts";
import { decodeRecord, persistedCheck } from "../../../agent/local/persisted-record.ts";
import { blobsIn } from "../../../agent/local/read-folder.ts";
import { parseMemory } from "../../../agent/pool/saved-members.ts";
import { printableLine } from "../../../cli/escape-control-characters.ts";
import type { AgentConfig } from "../../../config/config-types.ts";
import type { ServiceDefinition } from "../../../config/definitions/service-definition.ts";
import type { WatchDefinition } from "../../../config/definitions/watch-definition.ts";
import { some } from "../../../doctor/finding.ts";
import type { Blobs } from "../../../platform.ts";
import { poolNodes, SERF_HEALTH } from "../../../server/leader/member-to-catalog.ts";
import type { StateStore } from "../../../state/store.ts";
import { text } from "../../../util/bytes.ts";
import type { OwnFiles } from "./own-files.ts";
import { extrasOfDev, settingNotes } from "./setting-notes.ts";
import { secretFor, type WatchToken } from "./watch-token.ts";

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

/** The notes on what the agent did by itself. All of it can still be mended before the agent starts. */
export async function ownWorkNotes(
  store: StateStore,
  own: OwnFiles,
  watchToken: WatchToken | null,
  blobs: Blobs,
  configDir: string,
): Promise<string[]> {
  const { config } = own;
  const { watches, datacenter } = config;
  const isServed = (watch: WatchDefinition): boolean =>
    watchToken !== null && secretFor(watch, watchToken, datacenter) !== "";
  const queries = store.queries().value.filter(({ Token }) => Token !== "");
  return [
    `The old agent's flags, and its files outside ${configDir}, no longer apply. Put what you need there before you start it.`,
    ...listing("These are off now, although -dev turns them on", extrasOfDev(own)),
    ...(store.timeline !== null && config.backup === null
      ? [`Continuous backups stop, unless a file in ${configDir} sets backup.to.`]
      : []),
    ...listing(
      `These checks run programs, so the start deletes them. Define them in ${configDir} with ` +
        "enable_local_script_checks, or set enable_script_checks there",
      config.enableScriptChecks ? [] : await storedScriptChecks(blobs),
    ),
    ...listing(
      `These checks stay only if their files are in ${configDir}`,
      await checksWithoutFile(store, config, blobs),
    ),
    ...listing(
      "These watches go on with a token that reads only what they watch, but a handler that calls the API needs its own",
      watches.filter(isServed).map(nameOf),
    ),
    ...listing(
      "These watches may fail, because they name a token or another datacenter",
      watches.filter((watch) => !isServed(watch)).map(nameOf),
    ),
    "A check that calls this agent's API fails until it sends a token.",
    "A watch that you add or change later needs a token, or its handler gets empty lists.",
    ...listing("These services and checks name a token that does not exist, so remove it from their files", [
      ...config.services.filter(namesToken).map(({ id }) => id),
      ...config.checks.filter(({ token }) => token !== "").map(({ id, name }) => id || name),
    ]),
    ...listing(
      "These prepared queries have a token that does not exist, so they fail until you update them",
      queries.map(({ Name, ID }) => Name || ID),
    ),
    ...settingNotes(own),
  ];
}

const nameOf = ({ type, key, prefix, service, name, serviceId }: WatchDefinition): string =>
  `${type} ${key || prefix || service || name || serviceId}`.trim();

const namesToken = ({ token, connect }: ServiceDefinition): boolean =>
  token !== "" || Boolean(connect?.sidecarService?.token);

async function storedScriptChecks(blobs: Blobs): Promise<string[]> {
  const ids: string[] = [];
  for await (const [, bytes] of blobsIn(blobs, "checks/")) {
    try {
      const { Check, Spec } = decodeRecord(persistedCheck, bytes);
      if (Spec?.kind === "script" || Spec?.kind === "docker") ids.push(Check.CheckID);
    } catch {
      // The agent reports a damaged blob.
    }
  }
  return ids.sort();
}

/** A check that is in the file of its service is left out, because the service is named. */
async function checksWithoutFile(store: StateStore, config: AgentConfig, blobs: Blobs): Promise<string[]> {
  const stored = new Set([...(await blobs.list("services/")), ...(await blobs.list("checks/"))]);
  const defined = new Set([SERF_HEALTH, ...config.checks.map(({ id, name }) => id || name)]);
  return store
    .nodeChecks(config.nodeName)
    .value.filter(({ ServiceID }) => ServiceID === "" || stored.has(blobName("services/", ServiceID)))
    .map(({ CheckID }) => CheckID)
    .filter((id) => !defined.has(id) && !stored.has(blobName("checks/", id)));
}

const listing = (start: string, names: readonly string[]): string[] =>
  names.length === 0 ? [] : [printableLine(`${start}: ${some([...new Set(names)])}.`)];
