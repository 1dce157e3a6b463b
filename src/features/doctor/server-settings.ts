// Asks every server for the settings that all must share, because any of them may lead.
import { sha256 } from "@noble/hashes/sha2.js";
import { toRead } from "../../acl/rights.ts";
import type { AgentAction } from "../../agent/actions/action.ts";
import type { Agent } from "../../agent/agent.ts";
import { isReadReplica } from "../../agent/pool/member-tags.ts";
import type { ServerSettings, SharedSettings } from "../../doctor/facts.ts";
import type { ReceiverConfig } from "../../config/alerts.ts";
import { callAction } from "../../rpc/forward/forward-request.ts";
import { newRequest } from "../../rpc/request.ts";
import { fullCodeOf, OperationalError } from "../../types/error.ts";
import { utf8 } from "../../util/bytes.ts";
import { receiversInUse } from "./receivers-in-use.ts";

/**
 * A digest by which the servers' alert receivers are compared. It is short, and leaves out the URL's password, so that
 * it cannot confirm a guess of a secret.
 */
function digestOf({ format, severity, services, url }: ReceiverConfig): string {
  const parts = [format, severity, services.toSorted(), url.replace(/\/\/[^/?#]*@/, "//")];
  return sha256(utf8(JSON.stringify(parts)))
    .toHex()
    .slice(0, 4);
}

const ownSettings = (agent: Agent): SharedSettings => ({
  Receivers: (receiversInUse.get(agent) ?? []).map((each) => ({ Name: each.name, Digest: digestOf(each) })),
  HasBackup: agent.config.backup !== null,
  // A restored copy has the row too, but no ID of its own.
  HadBackup: Boolean(agent.server.state.timeline?.ID),
});

/** One server's settings. */
export const serverSettings: AgentAction<null, SharedSettings> = {
  kind: "action",
  at: "server",
  isWrite: false,
  isClosedAtGateway: true,
  timeoutMs: 3000,
  name: "doctor.settings",
  gateway: { route: null, values: null },
  needs: () => [toRead("operator")],
  run: ownSettings,
};

/** The settings of the servers that the agent believes to be alive. */
export function settingsOf(agent: Agent, token: string): Promise<ServerSettings[]> {
  const { config, lan, network } = agent;
  const request = newRequest(serverSettings, null, { token, datacenter: "" });
  const ask = async (peer: Agent["lan"]["servers"][number]): Promise<ServerSettings> => {
    const member = lan.pool.members.find(({ tags }) => tags.id === peer.id);
    const server = { Node: member?.name ?? peer.address, ReadReplica: isReadReplica(member?.tags ?? {}), Error: "" };
    if (peer.id === config.nodeId) return { ...server, Settings: ownSettings(agent) };
    try {
      const Settings = await callAction({ client: network.client, peer, leaderOnly: false, holdMs: 0 }, request);
      return { ...server, Settings };
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      return { ...server, Settings: null, Error: error.message, Code: fullCodeOf(error) };
    }
  };
  return Promise.all(lan.servers.map(ask));
}
