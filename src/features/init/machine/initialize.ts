// Sets a machine up, as the first server or by an invitation. No agent runs meanwhile. init.hcl is written last, and
// until then a marker lets the same command start over.
import type { Installer, ServerSeed } from "../../../cli/io.ts";
import { buildConfig } from "../../../config/agent-config.ts";
import type { AgentConfig } from "../../../config/config-types.ts";
import { OperationalError } from "../../../types/error.ts";
import { uuid } from "../../../util/bytes.ts";
import { loadPki } from "../../ca/pki/index.ts";
import { checkHolder } from "../../ca/signing-request.ts";
import { certificateIn, newDatacenterKeys, type SigningHost } from "../keys/agent-ca.ts";
import { requestFor, type JoinReply } from "../joining/join-and-renew-calls.ts";
import { ADOPTING, CA_DIR, CA_FILE, FILES, type KeptCertificate } from "../init-files.ts";
import type { InvitationText } from "../joining/invitation-text.ts";
import { agentFile, type MachineSettings } from "./write-init-hcl.ts";
import { type JoinClock, pinnedAuthority, welcomeFor, withConfiguredServers } from "./join-by-invitation.ts";

/** The settings, in the configuration directory. */
export const AGENT_FILE = "init.hcl";
/** The mode of the files in the data directory. */
export const SECRET = 0o600;
/** The mode of those in the configuration directory. */
export const PUBLIC = 0o644;

/** Everything that a rebuilt server gets. */
export interface RebuiltFiles {
  readonly welcome: JoinReply;
  readonly authority: string;
  readonly seed: ServerSeed;
  /** More secret settings. A URL may hold a password. */
  readonly settings: object;
  /** Secret files of the data directory. */
  readonly files: readonly (readonly [name: string, text: string])[];
}

/** The first server of a datacenter that comes back from a backup. The feature `rebuild` makes it. */
export interface RebuiltServer {
  readonly datacenter: string;
  readonly domain: string;
  /** Works out its files, and writes none. @throws OperationalError if the backup cannot be used. */
  files(config: AgentConfig, host: SigningHost): RebuiltFiles;
}

/** What to set up. */
export interface InitRequest extends Pick<
  MachineSettings,
  "config" | "ports" | "advertise" | "followsAddress" | "isReadReplica"
> {
  /** An absolute path, like `config.dataDir`. */
  readonly configDir: string;
  /** Null creates a new datacenter. */
  readonly invitation: InvitationText | null;
  /** Entries for `retry_join` in init.hcl. */
  readonly join?: readonly string[];
  /** Without an invitation: brings this datacenter back, instead of creating one. */
  readonly rebuild?: RebuiltServer | undefined;
}

/** @throws OperationalError. After a refusal for existing data, nothing has changed. */
export async function initialize(
  request: InitRequest,
  host: Installer,
  clock: JoinClock & SigningHost,
): Promise<MachineSettings> {
  const { config } = request;
  const inData = (name: string): string => `${config.dataDir}/${name}`;
  const isRepeat = await checkUnused(request, host);
  const { machine: first, asCaller } = firstMachine(request, host);
  const invitation = request.invitation && (await withConfiguredServers(request.invitation, config, host));
  const rebuilt = request.rebuild?.files(asCaller, clock);
  const pinned = invitation && (await pinnedAuthority(invitation, host, clock));

  await makeDirs(request, host);
  const key = isRepeat ? await host.read(inData(FILES.unfinished)) : await (await loadPki()).generateKey();
  await host.write(inData(FILES.unfinished), key, SECRET);
  // An earlier attempt may have had another role.
  for (const name of Object.values(FILES)) if (name !== FILES.unfinished) await host.remove(inData(name));
  if (isRepeat || rebuilt) await host.seed(config.dataDir, rebuilt?.seed ?? null);

  let welcome: JoinReply;
  if (rebuilt) {
    ({ welcome } = rebuilt);
    await host.write(first.caFile, certificateIn(rebuilt.authority), PUBLIC);
    for (const [name, text] of rebuilt.files) await host.write(inData(name), text, SECRET);
  } else if (invitation === null || pinned === null) {
    welcome = await newKeys(first, host, clock);
  } else {
    await host.write(first.caFile, pinned, PUBLIC);
    const join = { node: config.nodeName, csr: await requestFor(key, config.advertiseAddress) };
    welcome = await welcomeFor(invitation, host.peersOf(asCaller), join, clock);
  }

  if (welcome.certificate !== null) {
    const kept: KeptCertificate = { ...welcome.certificate, key, servers: invitation?.servers ?? [] };
    await host.write(inData(FILES.certificate), JSON.stringify(kept), SECRET);
  }
  if (createsDatacenter(first, welcome) && !rebuilt) await host.write(inData(FILES.mayBootstrap), "", SECRET);
  const machine = await writeSettings(first, welcome, { settings: rebuilt?.settings }, host, clock);
  await host.remove(inData(FILES.unfinished));
  return machine;
}

/** Creates the data directory and the configuration directory. */
export async function makeDirs({ config, configDir }: InitRequest, host: Installer): Promise<void> {
  await host.makeDir(config.dataDir, 0o700);
  host.keepOutOfGit?.(config.dataDir);
  await host.makeDir(configDir, 0o755);
  await host.makeDir(`${configDir}/${CA_DIR}`, 0o755);
}

/** A machine as far as the request tells. */
type FirstMachine = InitRequest & MachineSettings;

/** It writes nothing. `asCaller` is the configuration of its agent. @throws OperationalError if that is invalid. */
export function firstMachine(request: InitRequest, host: Installer): { machine: FirstMachine; asCaller: AgentConfig } {
  const { config, configDir, invitation } = request;
  checkHolder({ kind: "node", name: config.nodeName });
  const base = { ...request, caFile: `${configDir}/${CA_FILE}`, join: request.join ?? [], joinWan: [] };
  const { datacenter, domain } = invitation ?? request.rebuild ?? config;
  const machine = { ...base, isServer: invitation === null, datacenter, primaryDatacenter: datacenter, domain };
  return { machine, asCaller: checked(machine, host) };
}

/** Writes the files of an adopted server. It creates the token for its registrations once it leads. */
export async function writeAdopted(
  first: FirstMachine,
  registrationToken: string,
  host: Installer,
  clock: SigningHost,
): Promise<MachineSettings> {
  const welcome = await newKeys(first, host, clock);
  await host.write(`${first.config.dataDir}/${FILES.mayBootstrap}`, registrationToken, SECRET);
  return writeSettings(
    first,
    welcome,
    { tokens: { config_file_service_registration: registrationToken } },
    host,
    clock,
  );
}

const createsDatacenter = ({ invitation }: InitRequest, { datacenter }: JoinReply): boolean =>
  datacenter !== invitation?.datacenter;

/** Makes the keys of a new datacenter, and writes those that a `JoinReply` does not hold. */
async function newKeys(
  { config, caFile, datacenter }: MachineSettings,
  host: Installer,
  clock: SigningHost,
): Promise<JoinReply> {
  const { gossipKey, ...server } = await newDatacenterKeys(clock);
  await host.write(caFile, certificateIn(server.authority), PUBLIC);
  await host.write(`${config.dataDir}/${FILES.managementToken}`, `${uuid(clock.random(16))}\n`, SECRET);
  return {
    datacenter,
    primaryDatacenter: datacenter,
    members: [],
    gossipKey,
    tokens: {},
    server,
    certificate: null,
    hasMesh: true,
  };
}

/** Writes the secrets, and then init.hcl. */
export async function writeSettings(
  first: FirstMachine,
  welcome: JoinReply,
  more: { readonly settings?: object | undefined; readonly tokens?: object },
  host: Installer,
  clock: SigningHost,
): Promise<MachineSettings> {
  const inData = (name: string): string => `${first.config.dataDir}/${name}`;
  const isFirstServer = createsDatacenter(first, welcome);
  const { server, members, primaryDatacenter } = welcome;
  const machine: MachineSettings = {
    ...first,
    isServer: server !== null,
    // Only the answer tells what the invitation was for.
    isReadReplica: first.isReadReplica === true && server !== null && !isFirstServer,
    hasMesh: welcome.hasMesh,
    ports: { ...(welcome.grpcPort !== undefined && { grpc: welcome.grpcPort }), ...first.ports },
    datacenter: welcome.datacenter,
    primaryDatacenter,
    ...(isFirstServer ? { joinWan: members } : { join: [...first.join, ...members] }),
  };
  checked(machine, host);
  // A first server creates these two once it leads.
  const tokens = {
    ...(isFirstServer && { agent: uuid(clock.random(16)), dns: uuid(clock.random(16)) }),
    ...welcome.tokens,
    ...more.tokens,
  };
  const secrets = {
    // init.hcl overrides it. It lets `doctor` notice a changed name.
    datacenter: welcome.datacenter,
    encrypt: welcome.gossipKey,
    acl: { tokens },
    ...(server && { connect: { ca_secrets: server.caSecrets } }),
    ...more.settings,
  };
  await host.write(inData(FILES.settings), `${JSON.stringify(secrets, null, 2)}\n`, SECRET);
  if (server !== null) await host.write(inData(FILES.authority), server.authority, SECRET);
  if (welcome.rotation) await host.write(inData(FILES.rotation), JSON.stringify(welcome.rotation), SECRET);
  await host.write(`${first.configDir}/${AGENT_FILE}`, agentFile(machine), PUBLIC);
  return machine;
}

/** The files of `init` that the configuration directory has. */
export async function configuredFiles(configDir: string, host: Installer): Promise<string[]> {
  const present = [
    ...(await host.list(configDir)),
    ...(await host.list(`${configDir}/${CA_DIR}`)).map((name) => `${CA_DIR}/${name}`),
  ];
  return [AGENT_FILE, CA_FILE].filter((name) => present.includes(name));
}

/** Returns true if an earlier `init` was interrupted. @throws OperationalError if there are data or keys. */
export async function checkUnused(
  { config: { dataDir }, configDir, invitation }: Pick<InitRequest, "config" | "configDir" | "invitation">,
  host: Installer,
): Promise<boolean> {
  const stored = await host.list(dataDir);
  const isRepeat = stored.includes(FILES.unfinished);
  const own: readonly string[] = isRepeat ? Object.values(FILES) : [];
  // A rebuild writes these too. But once an agent has run, they are its data.
  const isSeed = (name: string): boolean =>
    isRepeat && !stored.includes(FILES.machineKey) && /^(?:raft$|node-id$|cluster-id$|snapshots%2F)/.test(name);
  const isLeftOver = (name: string): boolean =>
    own.includes(name) ||
    isSeed(name) ||
    name.endsWith(".tmp") ||
    name === "lost+found" ||
    name === ".gitignore" ||
    // The data directory is often the home of the service's user.
    name === ".cache" ||
    `${dataDir}/${name}` === configDir;
  const configured = isRepeat ? [] : await configuredFiles(configDir, host);
  const found = [
    ...configured.map((name) => `${configDir}/${name}`),
    ...stored.filter((name) => !isLeftOver(name)).map((name) => `${dataDir}/${name}`),
  ];
  if (found.length === 0) return isRepeat;
  const ofOpenData = invitation
    ? "A machine joins with an empty data directory, so move the old one aside. "
    : 'To secure a single server with its data, stop it and run "proconsul init -adopt". ';
  const isOpenData = stored.includes(ADOPTING) || (stored.includes("raft") && !stored.includes(FILES.settings));
  throw new OperationalError(
    "conflict",
    `${found[0]} exists, so this machine has been set up before. Nothing was changed. ` +
      (stored.every(isLeftOver) ? `If its data is lost, remove ${found.join(" and ")}, and try again. ` : "") +
      (isOpenData ? ofOpenData : "") +
      "To set up another agent, use -config-dir and -data-dir.",
  );
}

/** The configuration that the machine's file gives. @throws OperationalError if an agent would refuse it. */
function checked(machine: MachineSettings, { hostname, interfaces }: Installer): AgentConfig {
  const sources = [
    { name: AGENT_FILE, format: "hcl", text: agentFile({ ...machine, followsAddress: false }) } as const,
  ];
  const result = buildConfig({ sources, flags: null, hostname, interfaces });
  if ("errors" in result) throw new OperationalError("invalid-request", result.errors.join("; "));
  return result.config;
}
