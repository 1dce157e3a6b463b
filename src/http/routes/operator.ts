// /v1/operator: https://developer.hashicorp.com/consul/api-docs/operator.
import { keyringChange, keyringList } from "../../agent/actions/keyring.ts";
import { keepStray, recoveryPlan, recoveryRun } from "../../agent/actions/recover-quorum.ts";
import type { KeyringOperation } from "../../agent/keys/keyring-pool.ts";
import { parseBool } from "../../util/parse-bool.ts";
import {
  autopilotConfiguration,
  autopilotHealth,
  autopilotSet,
  type AutopilotSettings,
  autopilotShape,
  healthShape,
  operatorUsage,
  raftConfiguration,
  raftRemovePeer,
  raftTransferLeader,
  stateShape,
  usageShape,
} from "../../endpoint/operator.ts";
import { newRequest, READ_STALE } from "../../rpc/request.ts";
import type { Usage } from "../../state/reads/results.ts";
import { enterpriseSettings } from "../../state/tables/autopilot.ts";
import { OperationalError } from "../../types/error.ts";
import { bool, duration, int, string, withDefault } from "../../util/decode-json.ts";
import { nsPerMs } from "../../util/duration.ts";
import { stringifyJson } from "../../util/json.ts";
import { toUserMap } from "../../util/user-map.ts";
import { indexes, record } from "../body-decoders.ts";
import type { Context } from "../handler-context.ts";
import { knownDatacenters } from "./datacenters.ts";
import type { Encoding } from "../json-encoding.ts";
import { parseUint64 } from "../query-values.ts";
import { emptyReply, jsonReply, type Reply, textReply, TRUE } from "../reply.ts";
import { READ_PARAMS, type RouteRow } from "../route-table.ts";

export const operatorRoutes: readonly RouteRow[] = [
  {
    method: "GET",
    path: "/v1/operator/raft/configuration",
    params: ["stale"],
    summary: "Lists the servers of the Raft group",
    handle: getConfiguration,
  },
  {
    method: "DELETE",
    path: "/v1/operator/raft/peer",
    params: ["id", "address"],
    summary: "Removes a server from the Raft group",
    handle: removePeer,
  },
  {
    method: "POST",
    path: "/v1/operator/raft/transfer-leader",
    params: ["id"],
    summary: "Transfers leadership to another server",
    handle: transferLeader,
  },
  {
    method: "GET",
    path: "/v1/operator/raft/recovery",
    params: [],
    summary: "Previews recovery from lost quorum, on any surviving server; not in Consul",
    handle: (c) => c.replyOf(recoveryPlan, null),
  },
  {
    method: "PUT",
    path: "/v1/operator/raft/recovery",
    params: ["lead", "index"],
    summary: "Carries out a recovery plan, removing the lost servers; not in Consul",
    handle: recover,
  },
  {
    method: "PUT",
    path: "/v1/operator/raft/keep",
    params: [],
    summary: "Keeps this fenced server as a cluster of its own; not in Consul",
    handle: keep,
  },
  {
    method: "GET",
    path: "/v1/operator/autopilot/configuration",
    params: ["stale", "at"],
    summary: "Reads the autopilot configuration",
    handle: getAutopilot,
  },
  {
    method: "PUT",
    path: "/v1/operator/autopilot/configuration",
    params: ["cas"],
    summary: "Replaces the autopilot configuration",
    handle: setAutopilot,
  },
  {
    method: "GET",
    path: "/v1/operator/autopilot/health",
    params: [],
    summary: "Reports server health; returns 429 if any server is unhealthy",
    handle: getHealth,
  },
  {
    method: "GET",
    path: "/v1/operator/autopilot/state",
    params: [],
    summary: "Reports each server's health and role",
    handle: async (c) => c.reply(stateShape(await c.command(autopilotHealth, null))),
  },
  {
    method: "GET",
    path: "/v1/operator/usage",
    params: ["global", ...READ_PARAMS],
    summary: "Counts nodes, services and instances",
    handle: getUsage,
  },
  {
    method: "GET",
    path: "/v1/operator/utilization",
    params: [],
    summary: "Consul Enterprise's utilization report (not supported)",
    handle: () => textReply(404, "operator utilization requires Consul Enterprise"),
  },
  {
    method: "GET",
    path: "/v1/operator/keyring",
    params: ["relay-factor", "local-only"],
    summary: "Lists the gossip keys",
    handle: keyring,
  },
  {
    method: "POST",
    path: "/v1/operator/keyring",
    params: ["relay-factor"],
    summary: "Installs a gossip key",
    handle: keyring,
  },
  {
    method: "PUT",
    path: "/v1/operator/keyring",
    params: ["relay-factor"],
    summary: "Selects the gossip key used for encryption",
    handle: keyring,
  },
  {
    method: "DELETE",
    path: "/v1/operator/keyring",
    params: ["relay-factor"],
    summary: "Removes a gossip key",
    handle: keyring,
  },
];

// ------------------------------------------------------------------------------------------------------------- Raft

async function getConfiguration(c: Context): Promise<Reply> {
  if (!c.query.has("stale")) return c.reply(await c.command(raftConfiguration, null));
  // A server answers from its own state, so this works without a leader.
  return c.reply(await c.command(raftConfiguration, null, READ_STALE));
}

async function removePeer(c: Context): Promise<Reply> {
  const id = c.query.get("id");
  const address = c.query.get("address");
  if (id === null && address === null)
    throw new OperationalError(
      "invalid-request",
      "Must specify either ?id with the server's ID or ?address with IP:port of peer to remove",
    );
  if (id !== null && address !== null)
    throw new OperationalError("invalid-request", "Must specify only one of ?id or ?address");
  await c.command(raftRemovePeer, { id, address });
  return emptyReply();
}

async function recover(c: Context): Promise<Reply> {
  const lead = c.query.get("lead") ?? "";
  const index = Number(c.query.get("index") ?? "");
  if (lead === "" || !Number.isSafeInteger(index) || index < 1)
    throw new OperationalError(
      "invalid-request",
      "Must specify ?lead and ?index, the new leader and its last log index from the recovery plan",
    );
  return c.replyOf(recoveryRun, { lead, index });
}

async function keep(c: Context): Promise<Reply> {
  await c.act(keepStray, null);
  return emptyReply();
}

async function transferLeader(c: Context): Promise<Reply> {
  const id = c.query.get("id");
  const Success = await c.command(raftTransferLeader, id === null || id === "" ? null : id);
  return c.reply({ Success });
}

// -------------------------------------------------------------------------------------------------------- autopilot

async function getAutopilot(c: Context): Promise<Reply> {
  const answer = await c.ask(autopilotConfiguration, null);
  const config = answer.shared.read.value;
  if (config === null) throw new OperationalError("refused", "autopilot config not initialized yet");
  return c.reply(autopilotShape(config));
}

/** Omitted fields get Consul's defaults. Unknown fields are refused, or a typo would silently reset a setting. */
const autopilotBody = record(
  {
    CleanupDeadServers: withDefault(bool, true),
    LastContactThreshold: withDefault(duration, 200 * nsPerMs),
    MaxTrailingLogs: withDefault(int, 250),
    MinQuorum: int,
    ServerStabilizationTime: withDefault(duration, 10_000 * nsPerMs),
    RedundancyZoneTag: string,
    DisableUpgradeMigration: bool,
    UpgradeVersionTag: string,
  },
  indexes,
);

async function setAutopilot(c: Context): Promise<Reply> {
  const body = await c.json(autopilotBody, "Error parsing autopilot config");
  for (const name of ["MaxTrailingLogs", "MinQuorum"] as const)
    if (body[name] < 0)
      throw new OperationalError("invalid-request", `Error parsing autopilot config: ${name} must not be negative`);
  const enterprise = enterpriseSettings(body);
  const config: AutopilotSettings = {
    CleanupDeadServers: body.CleanupDeadServers,
    LastContactThreshold: body.LastContactThreshold,
    MaxTrailingLogs: body.MaxTrailingLogs,
    MinQuorum: body.MinQuorum,
    ServerStabilizationTime: body.ServerStabilizationTime,
    ...enterprise,
  };
  const given = c.query.get("cas");
  const cas = given === null ? null : casOf(given);
  const written = await c.command(autopilotSet, { config, cas });
  return cas === null ? TRUE : c.reply(written);
}

function casOf(value: string): number | bigint {
  try {
    return parseUint64(value);
  } catch (error) {
    throw new OperationalError("invalid-request", `Error parsing cas value: ${(error as Error).message}`);
  }
}

async function getHealth(c: Context): Promise<Reply> {
  const health = await c.command(autopilotHealth, null);
  return c.reply(healthShape(health), health.healthy ? 200 : 429);
}

// ----------------------------------------------------------------------------------------------------- usage, keyring

/** `?global` adds the other known datacenters, which are read after the requested one has answered. */
function getUsage(c: Context): Reply | Promise<Reply> {
  const datacenter = c.datacenter === "" ? c.agent.datacenter : c.datacenter;
  const effective = { effectiveConsistency: true };
  if (!c.query.has("global")) return c.read(operatorUsage, null, usage([[datacenter]], c.pretty), effective);
  if (c.query.has("at"))
    throw new OperationalError("invalid-request", "Cannot specify ?at with ?global: ask each datacenter");
  const counts: Counts[] = [[datacenter]];
  return c.readFrom(
    async (options) => {
      const own = await c.ask(operatorUsage, null, options);
      const others = (await knownDatacenters(c)).names.filter((name) => name !== datacenter);
      const ask = async (name: string): Promise<Counts> => {
        const answer = await c.agent.route.query(
          newRequest(operatorUsage, null, c.originIn(name), { ...options, index: 0 }),
        );
        return [name, answer.shared.read.value];
      };
      counts.push(...(await Promise.all(others.map(ask))));
      return own;
    },
    usage(counts, c.pretty),
    { ...effective, shared: false },
  );
}

/** A datacenter and its counts. If they are omitted, the counts of the main answer apply. */
type Counts = [datacenter: string, usage?: Usage];

/** Encodes the counts by datacenter. As in Consul, the body repeats the read headers. */
const usage = (counts: readonly Counts[], pretty: boolean): Encoding<Usage> => ({
  form: `usage:${pretty}`,
  encode: (value, headers) =>
    jsonReply(
      stringifyJson(
        {
          Usage: toUserMap(counts.map(([datacenter, its = value]) => [datacenter, usageShape(its)])),
          Index: Number(headers[headers.indexOf("X-Consul-Index") + 1]),
          LastContact: 0,
          KnownLeader: true,
          ConsistencyLevel: headers[headers.indexOf("X-Consul-Effective-Consistency") + 1],
          NotModified: false,
          Backend: 0,
          ResultsFilteredByACLs: false,
        },
        pretty,
      ),
      headers,
    ),
});

const RELAY_FACTOR_MAX = 5;
const KEYRING_OPERATIONS: Readonly<Record<string, KeyringOperation>> = {
  POST: "install",
  PUT: "use",
  DELETE: "remove",
};
const keyringBody = record({ Key: string });

/** Validates the parameters as Consul does. */
async function keyring(c: Context): Promise<Reply> {
  const relayFactor = c.query.get("relay-factor") ?? "";
  if (relayFactor !== "") {
    if (!/^[+-]?\d+$/.test(relayFactor))
      throw new OperationalError(
        "invalid-request",
        `Error parsing relay factor: strconv.Atoi: parsing ${JSON.stringify(relayFactor)}: invalid syntax`,
      );
    if (Number(relayFactor) < 0 || Number(relayFactor) > RELAY_FACTOR_MAX)
      throw new OperationalError("invalid-request", "Invalid relay-factor: value out of range, must be 0 to 5");
  }
  const localOnly = c.query.get("local-only") ?? "";
  if (localOnly !== "") {
    const local = parseBool(localOnly);
    if (local === null)
      throw new OperationalError(
        "invalid-request",
        `Error parsing local-only: strconv.ParseBool: parsing ${JSON.stringify(localOnly)}: invalid syntax`,
      );
    if (local && c.request.method !== "GET")
      throw new OperationalError(
        "invalid-request",
        "Invalid use of local-only: local-only can only be set for GET requests",
      );
  }
  const operation = KEYRING_OPERATIONS[c.request.method] ?? "list";
  const factor = Number(relayFactor);
  if (operation !== "list") {
    const { Key } = await c.json(keyringBody, "Request decode failed");
    await c.act(keyringChange, { operation, key: Key, relayFactor: factor });
    return emptyReply();
  }
  const isLocal = localOnly !== "" && parseBool(localOnly) === true;
  const reports = await c.act(keyringList, { relayFactor: factor, isLocal });
  return c.reply(
    reports.map(({ Messages, Error, ...report }) => ({
      ...report,
      ...(Object.keys(Messages).length === 0 ? {} : { Messages }),
      ...(Error === "" ? {} : { Error }),
    })),
  );
}
