// `secrets`: writes the files from which agents set themselves up. Not in Consul.
import { GLOBAL_MANAGEMENT_ID } from "../../../acl/builtin.ts";
import { CliError, type CliCommand, type Invocation, UsageError } from "../../../cli/command.ts";
import { attempt } from "../../../cli/error-text.ts";
import type { Installer } from "../../../cli/io.ts";
import type { StoredToken } from "../../../types/acl.ts";
import { uuid } from "../../../util/bytes.ts";
import { newDatacenterKeys } from "../keys/agent-ca.ts";
import { DATACENTER_NAME, DATACENTER_NAME_RULE, FILES } from "../init-files.ts";
import { parseRecovery, type IssuedRecoveryFile } from "../keys/recovery-file.ts";
import { type DatacenterKeys, formatSecret, parseSecret, secretsOf } from "./secret.ts";

const SERVER_FILE = "server.env";
/** Each file, and whom it is for. */
const USES = {
  [SERVER_FILE]: "for servers; it grants everything",
  "client.env": "for client agents",
  [FILES.managementToken]: "for you",
  "agent-ca.pem": "for apps, which verify the servers with it",
} as const;

const create: CliCommand = {
  name: "secrets create",
  synopsis: "Makes the secrets of a new datacenter",
  operands: "[options] FOLDER",
  help: `Writes a secret for servers, one for client agents, the management token and
the agent CA's certificate. It needs no agent, and replaces no file.

    $ proconsul secrets create secrets

Three servers with the same command line then form a datacenter with ACLs,
gossip encryption and mutual TLS:

    $ export PROCONSUL_SECRET_FILE=secrets/server.env
    $ proconsul agent -server -bootstrap-expect=3 -retry-join=NAME -data-dir=DIR`,
  flagsAnywhere: true,
  flags: [{ name: "datacenter", type: "string", usage: "The datacenter's name. The default is dc1." }],
  async run(call) {
    const datacenter = call.flags.has("datacenter") ? call.flags.string("datacenter").toLowerCase() : "dc1";
    if (!DATACENTER_NAME.test(datacenter)) throw new UsageError(DATACENTER_NAME_RULE);
    const { host, folder, present } = await folderOf(call);
    if (present.length > 0)
      throw new CliError(
        `${folder}/${present[0]} exists, and a datacenter may depend on it. Nothing was changed. Name another folder, ` +
          'or get the current secrets of that datacenter with "proconsul secrets save".',
      );
    const names = { datacenter, primaryDatacenter: datacenter, domain: "consul." };
    const keys = { ...names, ...(await newDatacenterKeys(call.io)), rotation: null, hasMesh: true, grpcPort: -1 };
    await write(call, host, folder, keys, uuid(call.io.random(16)));
    call.print("Git ignores them. Keep a copy elsewhere.");
    return 0;
  },
};

const save: CliCommand = {
  name: "secrets save",
  synopsis: "Writes the current secrets of a running datacenter",
  operands: "[options] FOLDER",
  help: `A lock-out or a rotation outdates the secrets. Agents that have data go on
working, but an empty one cannot join until it has the current secret.

    $ proconsul secrets save secrets

It needs a management token that does not expire, and writes that token too.
It also works in a datacenter from "init".`,
  http: "datacenter",
  flagsAnywhere: true,
  async run(call) {
    const { host, folder, present } = await folderOf(call);
    const { transport } = await call.client();
    const { value: token } = await attempt("Failed to read the token", () =>
      transport.read<StoredToken>("acl/token/self"),
    );
    // If every disk is lost, it becomes the management token of the new datacenter.
    if (token.ExpirationTime !== undefined || !token.Policies?.some(({ ID }) => ID === GLOBAL_MANAGEMENT_ID))
      throw new CliError("The secrets include your token. Use one with the policy global-management and no expiry.");
    const { File } = await attempt("Failed to get the keys", () =>
      transport.write<IssuedRecoveryFile>("PUT", "operator/recovery-file", {}, {}),
    );
    const keys = parseRecovery(File);
    if (present.includes(SERVER_FILE) && isOfAnother(await host.read(`${folder}/${SERVER_FILE}`), keys))
      throw new CliError(`${folder} has the secrets of another datacenter. Nothing was changed. Name another folder.`);
    await write(call, host, folder, keys, token.SecretID);
    call.print("Give them to the agents, and restart the servers one at a time.");
    return 0;
  },
};

async function folderOf(call: Invocation): Promise<{ host: Installer; folder: string; present: string[] }> {
  const folder = call.operand("FOLDER").replace(/(?<=.)\/+$/, "");
  if (folder === "") throw new UsageError("FOLDER is empty: name the folder for the secrets");
  if (call.io.installer === undefined) throw new CliError("This command needs Node, Bun or Deno");
  const host = await call.io.installer();
  return { host, folder, present: (await host.list(folder)).filter((name) => Object.hasOwn(USES, name)) };
}

/** A rotation remembers the CAs that came before it. A file that holds no secret is not worth keeping. */
function isOfAnother(file: string, keys: DatacenterKeys): boolean {
  try {
    const { datacenter, certificate } = parseSecret(file);
    const known = [keys.authority, ...(keys.rotation?.retiring ?? []), ...(keys.rotation?.retired ?? [])];
    return datacenter !== keys.datacenter || !known.some((pem) => pem.includes(certificate.trim()));
  } catch {
    return false;
  }
}

async function write(
  call: Invocation,
  host: Installer,
  folder: string,
  keys: DatacenterKeys,
  token: string,
): Promise<void> {
  const { server, client } = secretsOf(keys, token);
  const texts: Record<keyof typeof USES, string> = {
    [SERVER_FILE]: formatSecret(server),
    "client.env": formatSecret(client),
    [FILES.managementToken]: `${token}\n`,
    "agent-ca.pem": client.certificate,
  };
  await host.makeDir(folder, 0o700);
  host.keepOutOfGit?.(folder, Object.keys(texts));
  for (const [name, text] of Object.entries(texts)) await host.write(`${folder}/${name}`, text, 0o600);
  call.print(`Wrote the secrets of datacenter ${keys.datacenter} to ${folder}:`);
  for (const [name, use] of Object.entries(USES)) call.print(`  ${name.padEnd(18)}${use}`);
}

/** The group and its commands. */
export const secretsCommands: readonly CliCommand[] = [
  { name: "secrets", synopsis: "Writes the secrets from which a secure datacenter forms by itself" },
  create,
  save,
];
