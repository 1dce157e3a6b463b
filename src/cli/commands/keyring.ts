// `keyring`: lists and changes the gossip keys of all datacenters.
// https://developer.hashicorp.com/consul/commands/keyring
import type { KeyringResponse } from "../../client/types.ts";
import { type CliCommand, CliError, type Invocation } from "../command.ts";
import { failed } from "../error-text.ts";

const RELAY_FACTOR_MAX = 5;

/** Lists keys, or changes them everywhere. */
export const keyring: CliCommand = {
  name: "keyring",
  synopsis: "Lists and changes the keys that agents encrypt with",
  help: `Lists or changes the keys of all agents in all datacenters. To rotate a key,
install the new one, use it, then remove the old one. Let each step finish
everywhere before the next. A key that an agent still encrypts with cannot
be removed.`,
  flags: [
    { name: "install", type: "string", placeholder: "key", usage: "Install a new key that agents can decrypt with." },
    { name: "list", type: "bool", usage: "List all keys that are in use, and how many agents have each." },
    { name: "list-primary", type: "bool", usage: "List the keys that agents encrypt with." },
    { name: "remove", type: "string", placeholder: "key", usage: "Remove a key that no agent encrypts with." },
    { name: "use", type: "string", placeholder: "key", usage: "Encrypt with this key, which must be installed." },
    {
      name: "relay-factor",
      type: "int",
      placeholder: "number",
      usage: "Number of agents, 0 to 5, that relay the request to an unreachable agent. The default is 0.",
    },
    { name: "local-only", type: "bool", usage: "With -list and -list-primary: only the agents of this datacenter." },
  ],
  http: "datacenter",
  async run(call) {
    const { flags } = call;
    const install = flags.string("install");
    const use = flags.string("use");
    const remove = flags.string("remove");
    const isListing = flags.bool("list") || flags.bool("list-primary");
    if ([install !== "", use !== "", remove !== "", isListing].filter(Boolean).length !== 1)
      throw new CliError("Only one of -list, -list-primary, -install, -remove or -use is allowed, and one is needed");
    const relayFactor = flags.number("relay-factor");
    if (relayFactor < 0 || relayFactor > RELAY_FACTOR_MAX)
      throw new CliError(`Error parsing relay factor: it must be 0 to ${RELAY_FACTOR_MAX}`);
    const localOnly = flags.bool("local-only");
    if (localOnly && !isListing) throw new CliError("Error: -local-only requires -list or -list-primary");
    const { operator } = await call.client();
    if (isListing) {
      call.print("==> Gathering installed encryption keys...");
      return list(
        call,
        await operator.keyringList({ relayFactor, localOnly }).catch(failed("error")),
        flags.bool("list-primary"),
      );
    }
    if (install !== "") {
      call.print("==> Installing new gossip encryption key...");
      await operator.keyringInstall(install, { relayFactor }).catch(failed("error"));
    } else if (use !== "") {
      call.print("==> Changing primary gossip encryption key...");
      await operator.keyringUse(use, { relayFactor }).catch(failed("error"));
    } else {
      call.print("==> Removing gossip encryption key...");
      await operator.keyringRemove(remove, { relayFactor }).catch(failed("error"));
    }
    return 0;
  },
};

/** Prints one block per pool, then fails if any pool reported an error. */
function list(call: Invocation, pools: readonly KeyringResponse[], isPrimary: boolean): number {
  const faults: string[] = [];
  for (const pool of pools) {
    const name = pool.WAN ? "WAN" : `${pool.Datacenter} (LAN)`;
    if ((pool.Error ?? "") !== "") faults.push(`${name}: ${pool.Error}`);
    if (pool.NumNodes > 0) {
      call.print("");
      call.print(`${name}:`);
      const keys = Object.entries(isPrimary ? pool.PrimaryKeys : pool.Keys).sort(([a], [b]) => (a < b ? -1 : 1));
      for (const [key, count] of keys) call.printRow(`  ${key} [${count}/${pool.NumNodes}]`);
    }
    const messages = Object.entries(pool.Messages ?? {});
    if (messages.length > 0 && pool.NumNodes === 0) call.print(`\n${name}:`);
    for (const [node, message] of messages) call.printRow(`  ${node}: ${message}`);
  }
  if (faults.length === 0) return 0;
  throw new CliError(`error: ${faults.join("; ")}`);
}
