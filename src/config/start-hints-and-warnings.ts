// Hints for first-time users who start an agent without a required setting.
import { describeExposure } from "../util/describe-exposure.ts";
import type { ConfigRefusal } from "./agent-config.ts";
import type { AgentFlags } from "./agent-flags.ts";
import type { AgentConfig } from "./config-types.ts";
import { exposureOf } from "./exposed-ports.ts";
import { type InterfaceAddress, privateIpv4 } from "./address-template/network-interface.ts";

/** Returns hints for these start-up errors, or none if the errors are clear enough. */
export function refusalAdvice(
  { codes = new Set() }: ConfigRefusal,
  flags: AgentFlags,
  interfaces: readonly InterfaceAddress[],
  isInvited: boolean = false,
): string[] {
  const { values, lists } = flags.settings;
  const has = (...keys: string[]): boolean => keys.some((key) => values.has(key) || lists.has(key));
  const missing: string[] = [];
  const reasons: string[] = [];
  const add = (flag: string, why: string): void => {
    missing.push(flag);
    reasons.push(`${flag} (${why})`);
  };
  if (codes.has("bootstrap-without-server")) add("-server", "only servers can bootstrap a datacenter");
  if (codes.has("no-data-dir")) add("-data-dir ./data", "where the agent keeps its state");
  if (codes.has("several-private-ipv4")) {
    const routed = interfaces.filter((each) => each.defaultRoute === true);
    const [address] = [...privateIpv4(routed), ...privateIpv4(interfaces)];
    add(`-bind ${address}`, "the address at which other agents reach this one");
  }
  if (missing.length === 0) return [];
  // The advice below would start a new datacenter.
  if (isInvited) return [`To join by PROCONSUL_INVITATION, add ${reasons.join(" and ")}`];
  const isBare = values.size + lists.size + flags.configPaths.length + flags.hcl.length === 0;
  const first = "-bootstrap-expect=1";
  if (isBare)
    return [
      "To try it out, type: proconsul agent -dev (which keeps nothing)",
      `For a first server that keeps its state: proconsul agent -server ${[first, ...missing].join(" ")}`,
    ];
  const isUntold = flags.configPaths.length === 0 && !has("bootstrap", "bootstrap_expect", "retry_join");
  if (has("server") && isUntold)
    add(first, "the number of servers to begin with; -retry-join <address> to join others");
  const advice = `Add ${reasons.join(" and ")}`;
  // Such an agent would be a client without a server. In a clone, any flag ends the implied -dev.
  return isUntold && !has("server", "data_dir")
    ? [advice, "Or, to try it out, add -dev (which keeps nothing)"]
    : [advice];
}

/** Returns a hint for a new agent that can neither join nor bootstrap a datacenter, otherwise null. */
export function cannotJoinAdvice(config: AgentConfig): string | null {
  const { server, dev, bootstrap, bootstrapExpect, retryJoin } = config;
  if (dev || retryJoin.addresses.length > 0 || config.tls.isManaged) return null;
  const join = "-retry-join <address of a server>";
  if (!server)
    return `This client knows no server, so it cannot answer requests. For a development agent that keeps its data, add -dev. Otherwise start it with ${join}, or as a first server: -server -bootstrap-expect=1`;
  if (config.readReplica)
    return `This read replica knows no server, so it cannot answer requests. Start it with ${join}`;
  if (bootstrap || bootstrapExpect > 0) return null;
  return `This server waits for others and has no leader until they join. Start it with -bootstrap-expect=1 if it is the first, else with ${join}`;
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
