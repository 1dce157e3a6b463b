// `init`: sets this machine up for a secure datacenter. Not in Consul.
import { CliError, type CliCommand, type Invocation, UsageError } from "../../../cli/command.ts";
import type { Installer } from "../../../cli/io.ts";
import { findingTemplate } from "../../../config/address-template/find-address.ts";
import { privateIpv4 } from "../../../config/address-template/network-interface.ts";
import { buildConfig } from "../../../config/agent-config.ts";
import { agentFlagSpecs, parseAgentFlags, portFlags } from "../../../config/agent-flags.ts";
import type { AgentConfig } from "../../../config/config-types.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import { fileText } from "../../../config/file-text.ts";
import { FILES, INVITATION_VARIABLE } from "../init-files.ts";
import type { InitRequest } from "../machine/initialize.ts";
import type { MachineSettings } from "../machine/write-init-hcl.ts";
import { isPasteOver, parseInvitation } from "../joining/invitation-text.ts";
import { SECRET_FILE_VARIABLE, SECRET_VARIABLE } from "../secrets/variables.ts";
import { hasWindowsShell, hint } from "../../../cli/shell-hints.ts";
import { forShell } from "../../../util/shell-word.ts";

const CONFIG_DIR = "/etc/proconsul.d";
const DATA_DIR = "/var/lib/proconsul";
const HTTP_PORT = 8500;
const GRPC_PORT = 8502;
const PORTS = portFlags();
/** These mean what they mean for `agent`. */
const AGENT_FLAGS = ["datacenter", "node", "bind", "advertise", ...PORTS.map(([flag]) => flag)];

/** One way to set the machine up, such as joining. It prints what it has done. */
type SetUp = (call: Invocation, request: InitRequest, host: Installer) => Promise<MachineSettings>;

/** What `init -rebuild` needs. It comes from the feature `rebuild`, which builds on this one. */
export interface Rebuilding {
  readonly flags: readonly FlagSpec[];
  /** @throws UsageError if these flags do not fit the others. */
  checkFlags(call: Invocation): void;
  readonly setUp: SetUp;
}

/** Makes the command. */
export const initCommand = (rebuilding: Rebuilding): CliCommand => ({
  name: "init",
  synopsis: "Sets this machine up for a secure datacenter",
  help: `Creates the keys of a new datacenter, and makes this machine its first server.
ACLs deny by default, gossip is encrypted, and agents use mutual TLS.

    $ proconsul init

Every other machine joins with an invitation from "proconsul invite create":

    $ proconsul init -join=-

It secures a stopped single server, also one from -dev, and keeps its data:

    $ proconsul init -adopt -data-dir ./data

After the loss of every server, it brings the datacenter back from its backup
and the file from "proconsul recovery-file save":

    $ proconsul init -rebuild dc1.recovery

It starts no agent. Without -adopt, it changes nothing on a machine that has
data or keys.`,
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
    ...agentFlagSpecs.filter(({ name }) => name === "retry-join"),
    { name: "adopt", type: "bool", usage: "Secures the stopped single server in -data-dir, and keeps its data." },
    { name: "read-replica", type: "bool", usage: "Joins as a read replica. It needs an invitation for a server." },
    {
      name: "sidecars",
      type: "bool",
      usage: `Opens port ${GRPC_PORT} on loopback, for Envoy and gRPC clients. Invited machines inherit it.`,
    },
    ...rebuilding.flags,
  ],
  async run(call) {
    const { flags, io } = call;
    if (io.installer === undefined) throw new CliError("init needs Node, Bun or Deno");
    checkFlags(call, rebuilding);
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
    const join = config.retryJoin.addresses;
    const isReadReplica = flags.bool("read-replica");
    const request = { config, ports, advertise, configDir, invitation, join, isReadReplica };
    const setUp = flags.bool("adopt")
      ? adopting
      : flags.has("rebuild")
        ? rebuilding.setUp
        : invitation
          ? joining
          : creating;
    printNextSteps(call, request, await setUp(call, request, host));
    return 0;
  },
});

/** @throws UsageError, CliError */
function checkFlags(call: Invocation, rebuilding: Rebuilding): void {
  const { flags, io } = call;
  if (flags.has("join") && flags.has("datacenter"))
    throw new UsageError("-datacenter cannot be used with -join: the invitation names it");
  rebuilding.checkFlags(call);
  if (flags.bool("adopt") && (flags.has("join") || flags.has("rebuild")))
    throw new UsageError("-adopt cannot be used with -join or -rebuild: it makes this server the first");
  if (flags.bool("read-replica") && !flags.has("join"))
    throw new UsageError("-read-replica needs -join: a read replica cannot be a datacenter's first server");
  if (flags.has("retry-join") && !flags.has("join"))
    throw new UsageError("-retry-join needs -join: it names the servers, if they have moved since the invitation");
  const secret = [SECRET_VARIABLE, SECRET_FILE_VARIABLE].find((name) => io.env[name] !== undefined);
  if (secret !== undefined && !flags.has("join") && !flags.has("rebuild"))
    throw new CliError(
      `${secret} is set, but init would create a datacenter with other keys. Start the agent without init, or unset the variable.`,
    );
  if (!flags.has("join") && io.env[INVITATION_VARIABLE] !== undefined)
    throw new CliError(
      `${INVITATION_VARIABLE} is set, but without -join, init creates a new datacenter. To join, run ` +
        (hasWindowsShell(io.env)
          ? '"proconsul init -join=-" and paste its value'
          : `"printenv ${INVITATION_VARIABLE} | proconsul init -join=-"`) +
        ". Otherwise unset the variable.",
    );
}

/** The path of the file with the management token. */
export const tokenFile = ({ dataDir }: AgentConfig): string => `${dataDir}/${FILES.managementToken}`;

const creating: SetUp = async (call, request, host) => {
  const { AGENT_FILE, initialize } = await import("../machine/initialize.ts");
  const machine = await initialize(request, host, call.io);
  call.print(`Wrote ${request.configDir}/${AGENT_FILE} and the keys of datacenter ${machine.datacenter}.`);
  call.print(`The management token is in ${tokenFile(machine.config)}. Keep a copy elsewhere.`);
  return machine;
};

const joining: SetUp = async (call, request, host) => {
  const machine = await (await import("../machine/initialize.ts")).initialize(request, host, call.io);
  const role = machine.isReadReplica === true ? "read replica" : machine.isServer ? "server" : "client agent";
  if (request.isReadReplica === true && machine.isReadReplica !== true)
    call.warn("-read-replica had no effect: the invitation is not for a further server of this datacenter.");
  call.print(`Joined ${machine.datacenter} as ${role} ${machine.config.nodeName}.`);
  return machine;
};

const adopting: SetUp = async (call, request, host) => {
  const given = { node: call.flags.string("node"), datacenter: call.flags.string("datacenter") };
  const { machine, notes } = await (await import("../adopt/adopt.ts")).adopt(request, given, host, call.io);
  call.print(`Adopted ${machine.config.nodeName} as the first server of ${machine.datacenter}, with all its data.`);
  call.print(`The management token is in ${tokenFile(machine.config)}. Keep a copy elsewhere.`);
  for (const note of notes) call.print(note);
  return machine;
};

function printNextSteps(call: Invocation, { configDir, invitation }: InitRequest, machine: MachineSettings): void {
  const { flags, io } = call;
  const { config, caFile } = machine;
  if (flags.bool("sidecars") && machine.hasMesh !== true)
    call.warn("Sidecars also need connect { enabled = true } on the servers, which do not have it.");
  const isPackaged = configDir === CONFIG_DIR && config.dataDir === DATA_DIR;
  const start = hint(io.env, `proconsul agent -config-dir=${forShell(configDir)}`);
  call.print(`Start the agent:\n${isPackaged ? "  systemctl enable --now proconsul" : start}`);
  // An agent that root starts leaves files that the service's user cannot read.
  if (isPackaged) call.print(`Without systemd, run this as the user who owns ${DATA_DIR}:\n${start}`);
  if (invitation !== null) return;
  const { http } = config.ports;
  const address = http === HTTP_PORT || http <= 0 ? "" : ` CONSUL_HTTP_ADDR=127.0.0.1:${http}`;
  const variables = `export CONSUL_HTTP_TOKEN_FILE=${forShell(tokenFile(config))} CONSUL_CACERT=${forShell(caFile)}${address}`;
  call.print(`Then let the command line reach it:\n${hint(io.env, variables)}`);
  if (!flags.has("rebuild"))
    call.print(
      "Then save the file that a rebuild needs, and move it elsewhere:\n  proconsul recovery-file save proconsul.recovery",
    );
}

async function invitationText(call: Invocation): Promise<string> {
  const given = call.flags.string("join");
  const pasted = given === "-" ? await call.io.prompt?.("Paste the invitation:", isPasteOver) : null;
  return pasted ?? fileText(await call.readOperand(given));
}

/** What an agent with these flags would make of this machine. @throws CliError */
function configOf({ flags }: Invocation, host: Installer): AgentConfig {
  const words = AGENT_FLAGS.filter((name) => flags.has(name)).map((name) => `-${name}=${String(flags.get(name))}`);
  words.push(...flags.strings("retry-join").map((entry) => `-retry-join=${entry}`));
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
