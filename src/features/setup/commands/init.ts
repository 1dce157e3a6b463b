// `init`: sets this machine up for a secure datacenter. Not in Consul.
import { CliError, type Command, type Invocation, UsageError } from "../../../cli/command.ts";
import type { Installer } from "../../../cli/io.ts";
import { findingTemplate } from "../../../config/address-template/find-address.ts";
import { privateIpv4 } from "../../../config/address-template/network-interface.ts";
import { forShell } from "../../../doctor/finding.ts";
import { buildConfig } from "../../../config/agent-config.ts";
import { agentFlagSpecs, parseAgentFlags, portFlags } from "../../../config/agent-flags.ts";
import type { AgentConfig } from "../../../config/config-types.ts";
import { fileText } from "../../../config/file-text.ts";
import { checkRebuildFlags, rebuildFlags } from "../rebuild/flags.ts";
import { FILES, INVITATION_VARIABLE } from "../init-files.ts";
import { isPasteOver, parseInvitation } from "../invitation-text.ts";
import { hasWindowsShell, hint } from "../../../cli/shell-hints.ts";

const CONFIG_DIR = "/etc/proconsul.d";
const DATA_DIR = "/var/lib/proconsul";
const HTTP_PORT = 8500;
const GRPC_PORT = 8502;
const PORTS = portFlags();
/** These mean what they mean for `agent`. */
const AGENT_FLAGS = ["datacenter", "node", "bind", "advertise", ...PORTS.map(([flag]) => flag)];

/** The command. */
export const init: Command = {
  name: "init",
  synopsis: "Sets this machine up for a secure datacenter",
  help: `Creates the keys of a new datacenter, and makes this machine its first server.
ACLs deny by default, gossip is encrypted, and agents use mutual TLS.

    $ proconsul init

Every other machine joins with an invitation from "proconsul invite create":

    $ proconsul init -join=-

After the loss of every server, it brings the datacenter back from its backup
and the file from "proconsul recovery-file save":

    $ proconsul init -rebuild dc1.recovery

It starts no agent, and changes nothing on a machine that has data or keys.`,
  flags: [
    ...agentFlagSpecs.filter(({ name }) => AGENT_FLAGS.includes(name)),
    {
      name: "config-dir",
      type: "string",
      placeholder: "path",
      usage: `Where to write init.hcl. The default is ${CONFIG_DIR}.`,
    },
    {
      name: "data-dir",
      type: "string",
      placeholder: "path",
      usage: `Where to keep the keys and the data. The default is ${DATA_DIR}.`,
    },
    {
      name: "join",
      type: "string",
      placeholder: "invitation",
      usage: 'Joins with an invitation: "-" reads it from standard input, and "@FILE" from a file.',
    },
    { name: "read-replica", type: "bool", usage: "Joins as a read replica. It needs an invitation for a server." },
    {
      name: "sidecars",
      type: "bool",
      usage: `Opens port ${GRPC_PORT} on loopback, for Envoy and gRPC clients. Invited machines inherit it.`,
    },
    ...rebuildFlags,
  ],
  async run(call) {
    const { flags, io } = call;
    if (io.installer === undefined) throw new CliError("init needs Node, Bun or Deno");
    if (flags.has("join") && flags.has("datacenter"))
      throw new UsageError("-datacenter cannot be used with -join: the invitation names it");
    checkRebuildFlags(call);
    const isReadReplica = flags.bool("read-replica");
    if (isReadReplica && !flags.has("join"))
      throw new UsageError("-read-replica needs -join: a read replica cannot be a datacenter's first server");
    if (!flags.has("join") && io.env[INVITATION_VARIABLE] !== undefined)
      throw new CliError(
        `${INVITATION_VARIABLE} is set, but without -join, init creates a new datacenter. To join, run ` +
          (hasWindowsShell(io.env)
            ? '"proconsul init -join=-" and paste its value'
            : `"printenv ${INVITATION_VARIABLE} | proconsul init -join=-"`) +
          ". Otherwise unset the variable.",
      );
    const invitation = flags.has("join") ? parseInvitation(await invitationText(call)) : null;
    const host = await io.installer();
    const configDir = host.absolute(flags.string("config-dir") || CONFIG_DIR);
    const config = configOf(call, host);
    const ports = {
      ...(flags.has("sidecars") && { grpc: flags.bool("sidecars") ? GRPC_PORT : -1 }),
      ...Object.fromEntries(PORTS.filter(([flag]) => flags.has(flag)).map(([flag, key]) => [key, flags.number(flag)])),
    };
    const isFound = flags.string("advertise") === "" && config.bindAddress === "0.0.0.0";
    const advertise = isFound ? findingTemplate(config.advertiseAddress, host.interfaces ?? []) : undefined;
    const { AGENT_FILE, checkUnused, initialize } = await import("../init/initialize.ts");
    // A replay may take long, so a used machine is refused first.
    if (flags.has("rebuild")) await checkUnused({ config, configDir }, host);
    const { rebuild, notes = [] } = flags.has("rebuild")
      ? await (await import("../rebuild/rehearsal.ts")).planRebuild(call, host)
      : {};
    const request = { config, ports, advertise, configDir, invitation, rebuild, isReadReplica };
    const machine = await initialize(request, host, io);
    const { isServer, datacenter, caFile } = machine;
    const role = machine.isReadReplica === true ? "read replica" : isServer ? "server" : "client agent";
    if (isReadReplica && machine.isReadReplica !== true)
      call.warn("-read-replica had no effect: the invitation is not for a further server of this datacenter.");
    if (flags.bool("sidecars") && machine.hasMesh !== true)
      call.warn("Sidecars also need connect { enabled = true } on the servers, which do not have it.");

    const token = `${config.dataDir}/${FILES.managementToken}`;
    if (rebuild !== undefined) {
      call.print(`Rebuilt datacenter ${datacenter} on ${config.nodeName}. The old tokens work again.`);
      call.print(`A new management token is in ${token}.`);
      for (const note of notes) call.print(note);
    } else if (invitation === null) {
      call.print(`Wrote ${configDir}/${AGENT_FILE} and the keys of datacenter ${datacenter}.`);
      call.print(`The management token is in ${token}. Keep a copy elsewhere.`);
    } else call.print(`Joined ${datacenter} as ${role} ${config.nodeName}.`);
    const isPackaged = configDir === CONFIG_DIR && config.dataDir === DATA_DIR;
    const start = hint(io.env, `proconsul agent -config-dir=${forShell(configDir)}`);
    call.print(`Start the agent:\n${isPackaged ? "  systemctl enable --now proconsul" : start}`);
    // An agent that root starts leaves files that the service's user cannot read.
    if (isPackaged) call.print(`Without systemd, run this as the user who owns ${DATA_DIR}:\n${start}`);
    if (invitation !== null) return 0;
    const { http } = config.ports;
    const address = http === HTTP_PORT || http <= 0 ? "" : ` CONSUL_HTTP_ADDR=127.0.0.1:${http}`;
    const variables = `export CONSUL_HTTP_TOKEN_FILE=${forShell(token)} CONSUL_CACERT=${forShell(caFile)}${address}`;
    call.print(`Then let the command line reach it:\n${hint(io.env, variables)}`);
    if (rebuild === undefined)
      call.print(
        "Then save the file that a rebuild needs, and move it elsewhere:\n  proconsul recovery-file save proconsul.recovery",
      );
    return 0;
  },
};

async function invitationText(call: Invocation): Promise<string> {
  const given = call.flags.string("join");
  const pasted = given === "-" ? await call.io.prompt?.("Paste the invitation:", isPasteOver) : null;
  return pasted ?? fileText(await call.readOperand(given));
}

/** What an agent with these flags would make of this machine. @throws CliError */
function configOf({ flags }: Invocation, host: Installer): AgentConfig {
  const words = AGENT_FLAGS.filter((name) => flags.has(name)).map((name) => `-${name}=${String(flags.get(name))}`);
  const parsed = parseAgentFlags([...words, `-data-dir=${host.absolute(flags.string("data-dir") || DATA_DIR)}`]);
  if ("error" in parsed) throw new UsageError(parsed.error);
  const result = buildConfig({ sources: [], flags: parsed, hostname: host.hostname, interfaces: host.interfaces });
  if (!("errors" in result)) return result.config;
  const { errors, codes = new Set() } = result;
  if (!codes.has("no-private-ipv4") && !codes.has("several-private-ipv4")) throw new CliError(errors.join("\n"));
  const found = privateIpv4(host.interfaces ?? []);
  const has = found.length === 0 ? "no private address" : `several private addresses: ${found.join(", ")}`;
  throw new CliError(`This machine has ${has}. Set -advertise to the one at which other agents reach it.`);
}
