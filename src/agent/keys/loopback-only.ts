// A server whose ACLs deny by default, but which has neither a gossip key nor mutual TLS, may talk only to agents on
// loopback (`isLoopbackOnly`). Otherwise anybody could join it and copy its data. This check stops such a server from
// starting if it needs another machine. The start and `validate` share it. It only reads the data directory, so the
// earlier version can still start there.
import type { AgentConfig } from "../../config/config-types.ts";
import { isCloudEntry } from "../../config/cloud-join.ts";
import { isLoopbackOnly } from "../../config/exposed-ports.ts";
import { OperationalError } from "../../types/error.ts";
import { isLoopback } from "../../util/ip-address.ts";
import { KEYRING_BLOB } from "./encryption.ts";
import { splitHostPort, withPort } from "../pool/member-address.ts";
import { parseMemory, SAVED_MEMBERS } from "../pool/saved-members.ts";

/** The rule, and its two remedies. */
export const LOOPBACK_ONLY: string =
  "a server whose ACLs deny by default talks to no agent beyond loopback without a gossip key or mutual TLS, because " +
  "anybody could join it and copy every value and token. Set encrypt on every agent to one key from " +
  '"proconsul keygen", or use mutual TLS. Or set trusted_network = true on the servers, if only trusted machines can ' +
  "reach them, and while a running cluster gets its key";

/** True if an address, with or without a port, can only lead to loopback. */
export function isOnLoopback(address: string): boolean {
  const { host } = splitHostPort(withPort(address, 0));
  return isLoopback(host) || host.toLowerCase() === "localhost";
}

/**
 * Returns whether this agent must keep to loopback.
 * @param read returns the text of a file, or null if it cannot be read
 * @throws OperationalError `refused` if it must, but needs another machine
 */
export async function checkLoopbackOnly(
  config: AgentConfig,
  read: (path: string) => Promise<string | null>,
): Promise<boolean> {
  if (!isLoopbackOnly(config, config.encrypt !== "" || config.tls.isManaged)) return false;
  const stored = async (name: string): Promise<string | null> =>
    config.dataDir === "" ? null : read(`${config.dataDir}/${encodeURIComponent(name)}`);
  if (!config.disableKeyringFile && !isLoopbackOnly(config, (await stored(KEYRING_BLOB)) !== null)) return false;
  const need = otherMachine(config, await stored(SAVED_MEMBERS.lan), await stored(SAVED_MEMBERS.wan));
  if (need === null) return true;
  throw new OperationalError("refused", `this server needs other machines (${need}), but ${LOOPBACK_ONLY}`);
}

/** Says why the server needs another machine, or returns null. `lan` and `wan` are its saved members. */
function otherMachine(config: AgentConfig, lan: string | null, wan: string | null): string | null {
  const { nodeName, datacenter, advertiseAddress, bootstrapExpect } = config;
  const ownHosts = [advertiseAddress, config.advertiseAddressWan, nodeName];
  const ownNames = [nodeName, `${nodeName}.${datacenter}`];
  for (const [setting, { addresses }, pool, saved] of [
    ["retry_join", config.retryJoin, config.gossipLan, lan],
    ["retry_join_wan", config.retryJoinWan, config.gossipWan, wan],
  ] as const) {
    if (pool === null) continue;
    const own = ownHosts.map((host) => withPort(host, pool.port));
    const isOther = (address: string): boolean => !isOnLoopback(address) && !own.includes(withPort(address, pool.port));
    // A cloud auto-join entry may hold credentials, so the message does not quote it.
    const entry = addresses.find((each) => isCloudEntry(each) || isOther(each));
    if (entry !== undefined) return `${setting} has ${isCloudEntry(entry) ? "a cloud provider" : entry}`;
    const member = parseMemory(saved ?? "").members.find(
      ({ name, address }) => !ownNames.includes(name) && isOther(address),
    );
    if (member !== undefined) return `it has worked with ${member.name} at ${member.address}`;
  }
  // With data and no other member, it is alone whatever it once expected.
  if (isLoopback(advertiseAddress) || lan !== null) return null;
  if (bootstrapExpect > 1) return `bootstrap_expect is ${bootstrapExpect}`;
  return config.dev || config.bootstrap || bootstrapExpect === 1 ? null : "it has no cluster, and does not start one";
}
