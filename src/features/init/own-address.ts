// What an agent knows of its own address: whether its machine has it, had it, and whether its certificate names it.
import type { Agent } from "../../agent/agent.ts";
import { decodeBase64 } from "../../util/base64.ts";
import { text, utf8 } from "../../util/bytes.ts";
import { formatIp, parseIp } from "../../util/ip-address.ts";
import { FILES } from "./init-files.ts";

/** The DER tag of an IP address among a certificate's names (RFC 5280 §4.2.1.6). */
const IP_NAME_TAG = 0x87;

/** The agents whose machine has had their advertised address. One behind NAT never has. */
export const hadAddress: WeakSet<Agent> = new WeakSet();

/** True for an address that is on every machine, though no interface may list it. */
export const isEverywhere = (address: string): boolean => /^(?:127\.|::1?$|0\.0\.0\.0$)/.test(address);

/** Whether the machine has the address now. Null if the platform cannot tell. */
export function hasAddress({ platform }: Agent, address: string): boolean | null {
  const all = platform.host?.addresses?.() ?? null;
  if (all === null) return null;
  return isEverywhere(address) || all.flatMap((each) => parseIp(each) ?? []).some((ip) => formatIp(ip) === address);
}

/** True if the machine had the advertised address, and no longer has it. */
export const hasLostAddress = (agent: Agent): boolean =>
  hadAddress.has(agent) && hasAddress(agent, agent.config.advertiseAddress) === false;

/** True if the settings spell the advertised address out, so that a restart would not find another. */
export function isGiven({ config }: Agent): boolean {
  const written = config.settings.get("advertise_addr") || config.settings.get("bind_addr");
  const ip = typeof written === "string" ? parseIp(written.trim()) : null;
  return ip !== null && formatIp(ip) === config.advertiseAddress;
}

/** Fills `hadAddress` at the start. An agent from `init` also remembers a given address over restarts. */
export async function noteAddress(agent: Agent): Promise<void> {
  const { config, platform, log } = agent;
  const address = config.advertiseAddress;
  const has = isEverywhere(address) ? null : hasAddress(agent, address);
  if (has === true) hadAddress.add(agent);
  if (has === null || !config.tls.isManaged || !isGiven(agent)) return;
  try {
    const saved = await platform.blobs.read(FILES.ownAddress);
    if (saved !== null && text(saved) === address) hadAddress.add(agent);
    else if (has) await platform.blobs.write(FILES.ownAddress, utf8(address));
  } catch (error) {
    log.warn("failed to note the agent's address", { error });
  }
}

/**
 * True if the machine has the advertised address, but the chain's first certificate does not name it. A server would
 * not sign an address behind NAT anyway. This searches the bytes, so that a start need not load the certificate parser.
 */
export function lacksOwnAddress(agent: Agent, chain: string): boolean {
  const address = agent.config.advertiseAddress;
  const ip = parseIp(address);
  if (ip === null || isEverywhere(address) || hasAddress(agent, address) !== true) return false;
  const der = decodeBase64((chain.split("-----")[2] ?? "").replaceAll(/\s/g, ""));
  const name = [IP_NAME_TAG, ip.bytes.length, ...ip.bytes];
  return !der.some((_, at) => name.every((byte, offset) => der[at + offset] === byte));
}
