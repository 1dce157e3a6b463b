// What an agent tells its operator when it starts: hints for first-time users who left out a required setting, and
// warnings about settings that leave the agent open to the network.
import { describeExposure } from "../util/describe-exposure.ts";
import type { ConfigRefusal } from "./agent-config.ts";
import type { AgentFlags } from "./agent-flags.ts";
import type { AgentConfig } from "./config-types.ts";
import { exposureOf } from "./exposed-ports.ts";
import { type InterfaceAddress, privateIpv4 } from "./address-template/network-interface.ts";

const FIRST_SERVER = "-server -bootstrap-expect=1 -bind 127.0.0.1";

/**
 * Returns hints for these start-up errors, or none if the errors are clear enough.
 * @param joinsBy the name of the variable that tells the agent how to join, if one is set.
 */
export function refusalAdvice(
  { codes = new Set() }: ConfigRefusal,
  flags: AgentFlags,
  interfaces: readonly InterfaceAddress[],
  joinsBy?: string,
): string[] {
  const isInvited = joinsBy !== undefined;
  const { values, lists } = flags.settings;
  const has = (...keys: string[]): boolean => keys.some((key) => values.has(key) || lists.has(key));
  const reasons: string[] = [];
  const add = (flag: string, why: string): void => void reasons.push(`${flag} (${why})`);
  if (codes.has("bootstrap-without-server")) add("-server", "only servers can bootstrap a datacenter");
  if (codes.has("no-data-dir")) add("-data-dir ./data", "where the agent keeps its state");
  if (reasons.length === 0 && !codes.has("several-private-ipv4")) return [];
  const isBare = values.size + lists.size + flags.configPaths.length + flags.hcl.length === 0;
  if (isBare && !isInvited)
    return [
      "To try it out, type: proconsul agent -dev (which keeps nothing)",
      `For one server on this machine alone: proconsul agent ${FIRST_SERVER} -data-dir ./data`,
      "For a secure datacenter that other machines can join: proconsul init",
    ];
  const hasOnlyFlags = !isInvited && flags.configPaths.length + flags.hcl.length === 0;
  // Nothing tells the agent whether to start a datacenter or to join one.
  const isUntold = hasOnlyFlags && !has("bootstrap", "bootstrap_expect", "retry_join");
  const isServer = has("server") || codes.has("bootstrap-without-server");
  const isFirst = hasOnlyFlags && isServer && !has("retry_join") && Number(values.get("bootstrap_expect") ?? 1) <= 1;
  // Without a gossip key, anybody who reaches a server's ports can copy its data.
  if (isFirst && !has("bind_addr", "advertise_addr", "encrypt"))
    add("-bind 127.0.0.1", 'keeps other machines out; for a datacenter of several, use "proconsul init"');
  else if (codes.has("several-private-ipv4")) {
    const routed = interfaces.filter((each) => each.defaultRoute === true);
    const [address] = [...privateIpv4(routed), ...privateIpv4(interfaces)];
    add(`-bind ${address}`, "the address at which other agents reach this one");
  }
  if (isServer && isUntold)
    add("-bootstrap-expect=1", "the number of servers to begin with; -retry-join <address> to join others");
  if (isInvited) return [`To join by ${joinsBy}, add ${reasons.join(" and ")}`];
  const advice = `Add ${reasons.join(" and ")}`;
  // Such an agent would be a client without a server. Run from a clone of the repository, -dev is implied only as long
  // as there is no flag.
  return isUntold && !has("server", "data_dir")
    ? [advice, "Or, to try it out, add -dev (which keeps nothing)"]
    : [advice];
}

/** Returns a hint for a new agent that can neither join nor bootstrap a datacenter, otherwise null. */
export function cannotJoinAdvice(config: AgentConfig): string | null {
  const { server, dev, bootstrap, bootstrapExpect, retryJoin } = config;
  if (dev || retryJoin.addresses.length > 0 || config.tls.isManaged) return null;
  const join = "-retry-join <address of a server>";
  const first = `For the first server of a secure datacenter, use "proconsul init". For one on this machine alone: ${FIRST_SERVER}`;
  if (!server)
    return `This client knows no server, so it cannot answer requests. For a development agent that keeps its data, add -dev. Otherwise start it with ${join}. ${first}`;
  if (config.readReplica)
    return `This read replica knows no server, so it cannot answer requests. Start it with ${join}`;
  if (bootstrap || bootstrapExpect > 0) return null;
  return `This server waits for others and has no leader until they join. Start it with ${join}. ${first}`;
}

/** Returns a warning for an agent with ports that anybody on the network can use, otherwise null. See `exposureOf`. */
export function exposureWarning(config: AgentConfig, hasKey: boolean, reloaded: AgentConfig = config): string | null {
  const open = config.dev ? null : describeExposure(exposureOf(config, hasKey, reloaded));
  if (open === null) return null;
  return `THIS AGENT IS OPEN TO THE NETWORK. ${open.problem} "proconsul init" sets up a secure datacenter. In this one, set ${open.settings}`;
}

/** Returns a warning for an agent that runs anybody's commands, otherwise null. */
export function remoteExecWarning({ disableRemoteExec, acl }: AgentConfig): string | null {
  if (disableRemoteExec || (acl.enabled && acl.defaultPolicy === "deny")) return null;
  return "disable_remote_exec is false and ACLs do not deny by default: whoever can reach any agent can run programs on this machine";
}
