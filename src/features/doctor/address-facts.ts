// Finds out whether an agent's address is gone, or is so new that the others may not know it.
import type { Agent } from "../../agent/agent.ts";
import { openAnswer, requestHead } from "../../agent/pool/datacenter-label.ts";
import { serverAddress } from "../../agent/pool/member-address.ts";
import type { AgentFacts, LostAddress } from "../../doctor/facts.ts";
import { decodeAnswer, encodeRequest } from "../../codec/gossip-message.ts";
import { OperationalError } from "../../types/error.ts";
import { concat, text } from "../../util/bytes.ts";
import { FILES, type KeptCertificate } from "../init/init-files.ts";
import { hadAddress, hasAddress, isEverywhere, isGiven, lacksOwnAddress } from "../init/own-address.ts";

const HELPERS_MAX = 3;
const PING_MS = 1500;
const CALL_MS = 2000;
const PRESENT_MAX = 16;
const LINK_LOCAL = /^(?:169\.254\.|fe[89ab].:)/;

/** Empty if there is nothing to tell. */
export async function addressFacts(agent: Agent): Promise<Pick<AgentFacts, "LostAddress" | "MovedTo">> {
  const lost = await lostAddress(agent);
  if (lost !== null) return { LostAddress: lost };
  return (await hasMoved(agent)) ? { MovedTo: agent.config.advertiseAddress } : {};
}

async function lostAddress(agent: Agent): Promise<LostAddress | null> {
  const { advertiseAddress, bindAddress, settings } = agent.config;
  const lost = (Address: string, Given: boolean, Had: boolean): LostAddress => {
    const isUsable = (each: string): boolean =>
      each.includes(":") === Address.includes(":") && !isEverywhere(each) && !LINK_LOCAL.test(each);
    const Present = (agent.platform.host?.addresses?.() ?? []).filter(isUsable).slice(0, PRESENT_MAX);
    return { Address, Given, Had, Present };
  };
  // Without the bind address nothing listens, whatever is advertised.
  if (agent.lan.gossip !== null && hasAddress(agent, bindAddress) === false)
    return lost(bindAddress, !JSON.stringify(settings.get("bind_addr") ?? "").includes("{{"), true);
  if (hasAddress(agent, advertiseAddress) !== false) return null;
  const had = hadAddress.has(agent);
  if (!isGiven(agent)) return had ? lost(advertiseAddress, false, true) : null;
  const answers = await askToBeCalled(agent);
  return !answers.includes("ack") && (had || answers.includes("nack")) ? lost(advertiseAddress, true, had) : null;
}

/** Has a few members ping this agent. It cannot try by itself, because NAT often fails from the inside. */
function askToBeCalled({ lan, encryption, config, datacenter }: Agent): Promise<(string | undefined)[]> {
  const { gossip } = lan;
  if (gossip === null || gossip.self.address === "") return Promise.resolve([]);
  const name = config.nodeName;
  const request = encodeRequest({ type: "indirect-ping", from: name, target: name, timeoutMs: PING_MS, updates: [] });
  const body = concat([requestHead({ kind: "lan", datacenter }), request]);
  const servers = lan.serverMembers.filter((member) => member.status === "alive" && member.name !== name);
  const helpers = (servers.length > 0 ? servers : gossip.members).filter(
    (member) => member.status === "alive" && member.name !== name && member.address !== "",
  );
  return Promise.all(
    helpers.slice(0, HELPERS_MAX).map(async ({ address }) => {
      try {
        const opened = openAnswer(await encryption.peers.call(address, gossip.path, body, CALL_MS));
        return opened === null ? undefined : decodeAnswer(opened)?.type;
      } catch (error) {
        if (!(error instanceof OperationalError)) throw error;
        return undefined;
      }
    }),
  );
}

/**
 * True if the agent's address differs from the one in Raft's configuration, or for a client agent in its certificate.
 * Both keep the old address until a leader is found.
 */
async function hasMoved(agent: Agent): Promise<boolean> {
  const { config, role, platform, lan } = agent;
  if (lan.gossip === null) return false;
  if (role.server !== null)
    return role.server.group.servers.some(
      ({ id, address }) => id === config.nodeId && address !== serverAddress(config),
    );
  if (!config.tls.isManaged) return false;
  try {
    const file = await platform.blobs.read(FILES.certificate);
    return file !== null && lacksOwnAddress(agent, (JSON.parse(text(file)) as KeptCertificate).chain);
  } catch {
    // The file was damaged after the start. The other facts still count.
    return false;
  }
}
