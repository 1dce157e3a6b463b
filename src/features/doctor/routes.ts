// The route behind `doctor`: the facts that no other route has. It judges nothing, and reveals no secret.
import { type Need, toList, toRead, toWrite } from "../../acl/rights.ts";
import { type AgentAction, LOCAL_READ } from "../../agent/actions/action.ts";
import type { Agent } from "../../agent/agent.ts";
import { tokenFor } from "../../agent/local/catalog-diff.ts";
import { spareHolders } from "../../agent/local/instance-health.ts";
import type { AgentFacts, ServerClock, TokenState } from "../../doctor/facts.ts";
import { shownUrl } from "../../config/backup.ts";
import { exposureOf, isLoopbackOnly } from "../../config/exposed-ports.ts";
import { idleSettingWarnings } from "../../config/idle-settings.ts";
import type { RouteRow } from "../../http/route-table.ts";
import { callAction } from "../../rpc/forward/forward-request.ts";
import { newRequest } from "../../rpc/request.ts";
import { fullCodeOf, OperationalError } from "../../types/error.ts";
import { isSameSecret } from "../../agent/acl/secret-cache.ts";
import { noToken } from "../../endpoint/endpoint.ts";
import { aclNotFound } from "../../acl/permission-denied.ts";
import type { Journal } from "../history/journal/journal.ts";
import { CA_FILE, FILES } from "../init/init-files.ts";
import { firstDatacenter } from "./first-datacenter.ts";
import { addressFacts } from "./address-facts.ts";
import { askBrokenLinks } from "./ask-broken-links.ts";
import { askFormat } from "./ask-format.ts";
import { askLostEntries } from "./ask-lost-entries.ts";
import { askPaces } from "./ask-paces.ts";
import { askWorkers } from "./ask-workers.ts";
import { lostDatacenters } from "./lost-datacenters.ts";
import { KEY_PREFIX, operatorKey } from "./operator-key.ts";
import { askClusters } from "./ask-clusters.ts";
import { reachOf } from "./probe-servers.ts";
import { settingsOf } from "./server-settings.ts";
import { followers } from "../init/keys/followers.ts";
import { loadIfItFits } from "../../agent/actions/unloaded-removal.ts";
import { traitsOf } from "../../host/traits.ts";

/** How long to wait for a token to resolve. An agent that is cut off would wait for a server much longer. */
const RESOLVE_MS = 3000;
const UNSYNCED_MAX = 100;
/**
 * Bounds how many tokens of local services and checks are tried, because each may be a call to a server. A deleted
 * token beyond these shows once an update has been refused.
 */
const TOKENS_TRIED_MAX = 256;
const DNS_NEEDS = (["node", "service"] as const).map((resource): Need => ({ ...toRead(resource), scope: "any" }));

/** A server's wall clock. */
export const serverClock: AgentAction<null, number> = {
  kind: "action",
  at: "server",
  isWrite: false,
  isClosedAtGateway: true,
  timeoutMs: 3000,
  name: "doctor.clock",
  gateway: { route: null, values: null },
  needs: () => [toRead("operator")],
  run: ({ platform }) => platform.wall(),
};

function clocksOf({ config, platform, lan, network }: Agent, token: string): Promise<ServerClock[]> {
  const request = newRequest(serverClock, null, { token, datacenter: "" });
  const ask = async (peer: Agent["lan"]["servers"][number]): Promise<ServerClock> => {
    const Node = lan.pool.members.find(({ tags }) => tags.id === peer.id)?.name ?? peer.address;
    const clock = { Node, OffsetMs: 0, RoundTripMs: 0, Error: "" };
    if (peer.id === config.nodeId) return clock;
    const startedMs = platform.now();
    try {
      const wallMs = await callAction({ client: network.client, peer, leaderOnly: false, holdMs: 0 }, request);
      const RoundTripMs = Math.ceil(platform.now() - startedMs);
      return { ...clock, RoundTripMs, OffsetMs: Math.round(wallMs - platform.wall() + RoundTripMs / 2) };
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      return { ...clock, OffsetMs: null, Error: error.message, Code: fullCodeOf(error) };
    }
  };
  return Promise.all(lan.servers.map(ask));
}

async function stateOf({ resolver, timers }: Agent, secret: string, needs: readonly Need[]): Promise<TokenState> {
  if (resolver === null || needs.length === 0) return "unused";
  try {
    const loading = resolver.load(secret, "cached");
    if (loading !== null) await timers.within(RESOLVE_MS, loading, () => new OperationalError("timeout", "No answer"));
    const rights = resolver.rightsOf(secret);
    // Such rights come from `down_policy`, or from a store that has no tokens yet.
    if (rights.token === null) return "unknown";
    if (needs.every((need) => rights.meets(need))) return "good";
    return secret === "" ? "missing" : "weak";
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    return error.code === "permission-denied" ? "invalid" : "unknown";
  }
}

/**
 * The local services and checks that the agent cannot sync to the catalog. A token that no longer resolves shows in the
 * catalog only at the next change, which is too late, so each token is also tried now.
 */
async function unsyncedOf(agent: Agent): Promise<NonNullable<AgentFacts["Unsynced"]>> {
  const { local, tokens } = agent;
  const all = [
    ...Array.from(local.state.services, ([ID, record]) => ({ Kind: "service" as const, ID, record })),
    ...Array.from(local.state.checks, ([ID, record]) => ({ Kind: "check" as const, ID, record })),
  ];
  const secretsOf = (record: (typeof all)[number]["record"]): string[] =>
    [record, ...spareHolders(local.state, record)].map((each) => tokenFor(each, tokens));
  const secrets = [...new Set(all.flatMap(({ record }) => secretsOf(record)))].slice(0, TOKENS_TRIED_MAX);
  const states = await Promise.all(secrets.map((secret) => stateOf(agent, secret, [toRead("node")])));
  const dead = new Set(secrets.filter((_, at) => states[at] === "invalid"));
  return all
    .flatMap(({ Kind, ID, record }) => {
      const needsToken = local.ownRight?.covers("check" in record ? record.check.ServiceID : ID) !== true;
      const isDead = needsToken && secretsOf(record).every((secret) => dead.has(secret));
      const Reason = isDead ? "its token no longer resolves" : local.refusalOf(record);
      return Reason === undefined ? [] : [{ Kind, ID, Reason }];
    })
    .slice(0, UNSYNCED_MAX);
}

/** A folder's name reveals keys, so it needs what a listing needs. */
async function crowdedFolders(agent: Agent, token: string): Promise<(string | null)[]> {
  const journal = agent.role.server?.store.recorder as Journal | null | undefined;
  const shown = new Set<string | null>();
  for (const folder of (await journal?.crowdedFolders()) ?? []) {
    const state = await stateOf(agent, token, [toRead("key", folder), toList(folder)]);
    shown.add(state === "good" || state === "unused" ? folder : null);
    // Each further folder would wait for the token as long.
    if (state === "unknown") break;
  }
  return [...shown];
}

const agentFacts: AgentAction<null, AgentFacts> = {
  ...LOCAL_READ,
  name: "agent.doctor",
  load: loadIfItFits,
  needs: (_args, { config }) => [toRead("agent", config.nodeName)],
  async run(agent, _args, { token }) {
    const { config, platform, tokens } = agent;
    const { host } = platform;
    const { isHosted } = traitsOf(platform);
    const servesDns = config.addresses.dns.length + config.addresses.dnsTls.length > 0;
    const [
      own,
      dns,
      Unsynced,
      Clocks,
      Servers,
      usage,
      Reach,
      Strays,
      addresses,
      BrokenLinks,
      Workers,
      Paces,
      LostEntries,
      FormatHoldUps,
    ] = await Promise.all([
      stateOf(agent, tokens.agent, [toWrite("node", config.nodeName)]),
      stateOf(agent, tokens.dns, servesDns ? DNS_NEEDS : []),
      agent.local.onDemand?.oversized ? null : unsyncedOf(agent),
      clocksOf(agent, token),
      settingsOf(agent, token),
      host?.usage?.(config.dataDir),
      reachOf(agent),
      askClusters(agent),
      addressFacts(agent),
      askBrokenLinks(agent, token),
      askWorkers(agent),
      askPaces(agent, token),
      askLostEntries(agent),
      askFormat(agent, token),
    ]);
    const SetUpFor = await firstDatacenter(agent);
    const CrowdedFolders = await crowdedFolders(agent, token);
    const { caFile } = config.tls.internalRpc;
    const isBehind = agent.role.server?.reads.catchUp.isDone === false;
    const shed = agent.shed.recent;
    const heap = host?.heap?.();
    const resident = host?.resident?.();
    const disk = usage?.disk;
    const LostDatacenters = lostDatacenters(agent);
    const Emptied = config.server ? agent.serverRole.forming.directory.emptied : null;
    const LockOut = followers.get(agent)?.facts();
    // A Worker's settings are not its owner's words.
    const idle = isHosted ? [] : idleSettingWarnings(config);
    const { pendingProtections } = agent;
    return {
      Node: config.nodeName,
      Datacenter: config.datacenter,
      ...(SetUpFor !== undefined && { SetUpFor }),
      Domain: config.domain.replace(/\.$/, ""),
      Server: config.server,
      TimeMs: platform.wall(),
      StartedMs: agent.startedWallMs,
      Managed: config.tls.isManaged,
      ...(!isHosted && isLoopbackOnly(config, agent.encryption.enabled, agent.reloaded) && { LoopbackOnly: true }),
      OnWorkers: isHosted || config.hubUrl !== "",
      ...(platform.weakSecrets && { WeakSecrets: [...platform.weakSecrets] }),
      Exposure: isHosted ? null : exposureOf(config, agent.encryption.enabled, agent.reloaded),
      ...(idle.length > 0 && { IdleSettings: idle }),
      ...(pendingProtections.length > 0 && { PendingProtections: pendingProtections }),
      Tokens: { Agent: own, DNS: dns },
      ...(Unsynced === null ? { NotLoaded: true } : { Unsynced }),
      Certificates: (platform.tls?.expiries() ?? []).map(({ kind, file, expiresAtMs }) => ({
        Kind: kind,
        File: file,
        ExpiresMs: expiresAtMs,
      })),
      ...(LockOut && { LockOut }),
      Clocks,
      Servers,
      Paces,
      ...(Reach && { Reach }),
      ...(Strays.length > 0 && { Strays }),
      ...(FormatHoldUps && { FormatHoldUps }),
      ...addresses,
      ...(LostDatacenters.length > 0 && { LostDatacenters }),
      ...(BrokenLinks && { BrokenLinks }),
      ...(Workers.length > 0 && { Workers }),
      ChecksTokens: !config.acl.enabled || !isBehind || config.acl.tokens.initialManagement !== "",
      ...(config.server && agent.serverRole.forming.directory.hasLostLog && { LostLog: true }),
      ...(LostEntries && { LostEntries }),
      ...(Emptied && { Emptied }),
      KeepsTokens: config.acl.enableTokenPersistence,
      ...(config.tls.isManaged &&
        caFile.endsWith(`/${CA_FILE}`) && { ConfigDir: caFile.slice(0, -CA_FILE.length - 1) }),
      ...(shed && { Shed: { DNS: shed.dns, Abandoned: shed.abandoned, Memory: shed.memory, AgoMs: shed.agoMs } }),
      OpenFilesMax: host?.openFilesMax?.() ?? null,
      Heap: heap ? { Used: heap.used, Limit: heap.limit } : null,
      ...(resident && resident.limit < Infinity && { Resident: { Used: resident.used, Limit: resident.limit } }),
      ...(agent.role.server?.memory && { Held: agent.role.server.memory.use }),
      ...(CrowdedFolders.length > 0 && { CrowdedFolders }),
      DataDir: config.dataDir,
      // Blocks that are reserved for root do not count as room.
      Disk: disk
        ? {
            Bytes: { Used: disk.used, Limit: disk.used + disk.available },
            Inodes: { Used: disk.inodesUsed, Limit: disk.inodes },
          }
        : null,
      SnapshotEveryMs: config.backup?.snapshotEveryMs ?? 0,
      ...(config.backup?.keyFile && { BackupKeyFile: config.backup.keyFile }),
      ...(config.backup && shownUrl(config.backup.to) !== config.backup.to && { BackupUrlHasSecrets: true }),
    };
  },
};

/** The same facts for the operator of a machine from `init`. It asks no server whether they may be read. */
const factsByKey: AgentAction<null, AgentFacts> = {
  ...agentFacts,
  name: "agent.doctor-by-key",
  needs: noToken,
  async run(agent, args, request) {
    const settings = agent.config.tls.isManaged ? await agent.platform.blobs.read(FILES.settings) : null;
    if (settings === null || !isSameSecret(request.token, operatorKey(settings))) throw aclNotFound();
    return agentFacts.run(agent, args, { ...request, token: "" });
  },
};

/** The routes. */
export const doctorRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/agent/doctor",
    params: [],
    summary: "Reads the facts that `doctor` checks; not in Consul",
    handle: (c) => c.replyOf(c.token.startsWith(KEY_PREFIX) ? factsByKey : agentFacts, null),
  },
];
