// `lock-out` and `authority`: what to do about a compromised node. Not in Consul.
import { CliError, type CliCommand, type Invocation, UsageError } from "../../cli/command.ts";
import { attempt } from "../../cli/error-text.ts";
import { formatFlag, wantsJson } from "../../cli/format-flag.ts";
import type { FlagSpec } from "../../config/flag-parser.ts";
import type { LockOutReport, LockOutRequest, NamedToken } from "../../types/lock-out.ts";
import { text, utf8, uuid } from "../../util/bytes.ts";
import { digestOf } from "../init/joining/invitation-text.ts";
import { GET_CURRENT } from "../init/secrets/variables.ts";

/** The keys are new, but the operator has more to do. */
const INCOMPLETE = 2;
const CHECK_DIGITS = 4;

const FLAGS: readonly FlagSpec[] = [
  { name: "dry-run", type: "bool", usage: "Says what would happen, and changes nothing." },
  { name: "force", type: "bool", usage: "Proceeds even if the node is unknown, or running agents would be cut off." },
  formatFlag,
];

const lockOut: CliCommand = {
  name: "lock-out",
  synopsis: "Locks out a compromised client agent",
  operands: "[options] NODE",
  help: `Deletes the machine's tokens and invitation, and gives all other agents a new
gossip key. Client agents also get new certificates. Then it removes the node.
The machine may still be running. Agents that are off catch up when they return.

    $ proconsul lock-out web-7

Send it to a server, with a management token. It is safe to repeat. It exits
with 2 if an agent or a datacenter needs your help. For a compromised server,
see "authority replace".`,
  http: "agent",
  flagsAnywhere: true,
  flags: FLAGS,
  run: (call) => send(call, { Node: call.operand("NODE"), ReplaceAuthority: false, NewToken: "" }),
};

const replace: CliCommand = {
  name: "authority replace",
  synopsis: "Rotates the agent CA, and locks out a compromised server",
  help: `Gives all agents a new agent CA, new certificates and a new gossip key, while
they keep working. Agents that are off catch up when they return.

    $ proconsul authority replace -stolen=s3 -new-token-file management-2.token

A compromised server knows every token. So -stolen also writes a new management
token to the file, and deletes all other tokens that can manage ACLs or read the
gossip key. -dry-run lists them.

Send it to a server that you trust, with a management token. If it is
interrupted, repeat it with the same flags. It exits with 2 if an agent, a
datacenter or a token needs your help.`,
  http: "agent",
  flags: [
    {
      name: "stolen",
      type: "string",
      placeholder: "node",
      usage: "The compromised server, which must not get the new keys.",
    },
    {
      name: "new-token-file",
      type: "string",
      placeholder: "path",
      usage: "With -stolen: where to write the new management token.",
    },
    ...FLAGS,
  ],
  async run(call) {
    const { flags } = call;
    const Node = flags.string("stolen");
    const file = flags.string("new-token-file");
    if (flags.has("stolen") && Node === "") throw new UsageError("-stolen is empty: name the server");
    if ((Node === "") !== (file === ""))
      throw new UsageError("-stolen and -new-token-file go together: a compromised server knows your management token");
    wantsJson(flags);
    return send(call, { Node, ReplaceAuthority: true, NewToken: file === "" ? "" : await newToken(call, file, Node) });
  },
};

const show: CliCommand = {
  name: "authority show",
  synopsis: "Prints the certificate of the agent CA",
  help: `After "authority replace", put it wherever the old CA was trusted:

    $ proconsul authority show -out /etc/proconsul.d/tls/agent-ca.pem`,
  http: "datacenter",
  flags: [{ name: "out", type: "string", placeholder: "path", usage: "Replaces this file instead of printing." }],
  async run(call) {
    const { transport } = await call.client();
    const { value } = await attempt("Failed to read the agent CA", () =>
      transport.read<{ Certificate: string }>("agent/authority"),
    );
    const out = call.flags.string("out");
    if (out !== "") await call.writeFile(out, utf8(value.Certificate), 0o644);
    call.print(out === "" ? value.Certificate.trimEnd() : `Wrote ${out}.`);
    return 0;
  },
};

/** The file is written before the token exists, so that no interruption locks the owner out. */
async function newToken(call: Invocation, file: string, node: string): Promise<string> {
  const earlier = await call.io.readFile(file).catch((error: Error) => {
    if ((error.cause as { code?: string } | undefined)?.code === "ENOENT") return null;
    throw new CliError(`Failed to read -new-token-file: ${error.message}`);
  });
  // The end of the secret shows that this command made it. The file of an older token may be known to the attacker.
  const signed = (id: string): string =>
    id.slice(0, -CHECK_DIGITS) + digestOf(utf8(node + id.slice(0, -CHECK_DIGITS))).slice(0, CHECK_DIGITS);
  const secret = earlier === null ? signed(uuid(call.io.random(16))) : text(earlier).trim();
  if (secret !== signed(secret))
    throw new CliError(`${file} exists already, and was not written for ${node}. Name a file that does not exist`);
  if (earlier === null && !call.flags.bool("dry-run")) await call.writeSecret(file, `${secret}\n`);
  return secret;
}

async function send(call: Invocation, what: Omit<LockOutRequest, "Force" | "DryRun">): Promise<number> {
  const { flags } = call;
  const isJson = wantsJson(flags);
  const request = { ...what, Force: flags.bool("force"), DryRun: flags.bool("dry-run") };
  const { transport } = await call.client();
  // An interrupted run may have deleted the caller's token already.
  const isNewTokenThere =
    what.NewToken !== "" &&
    (await transport.read("acl/token/self", { token: what.NewToken }).then(Boolean, () => false));
  const report = await attempt(
    what.ReplaceAuthority ? "Failed to replace the agent CA" : "Failed to lock the node out",
    () =>
      transport.write<LockOutReport>(
        "PUT",
        "operator/lock-out",
        isNewTokenThere ? { token: what.NewToken } : {},
        {},
        request,
      ),
  );
  if (isJson) call.print(JSON.stringify(report, null, 4));
  else for (const line of linesOf(report, request, flags.string("new-token-file"))) call.printRow(line);
  const needsHelp = report.Missed.some(({ Recovers, Running }) => Running || !Recovers);
  return needsHelp || report.OpenTokens.length + report.Skipped.length > 0 ? INCOMPLETE : 0;
}

function linesOf(report: LockOutReport, request: LockOutRequest, tokenFile: string): string[] {
  const { Nodes, Updated, Missed, MissedCount, Skipped, DeletedTokens, OpenTokens, DeletedInvitations, Services } =
    report;
  const { DryRun, ReplaceAuthority, NewToken } = request;
  const section = (title: string, rows: readonly string[]): string[] =>
    rows.length === 0 ? [] : [title, ...rows.map((row) => `  ${row}`)];
  const tokens = (all: readonly NamedToken[]): string[] =>
    all.map(({ AccessorID, Description }) => `${AccessorID}  ${Description}`);
  const missed = (recovers: boolean): string[] =>
    Missed.filter(({ Recovers }) => Recovers === recovers).map(
      ({ Node, Datacenter, Reason }) => `${Node} in ${Datacenter}: ${Reason}`,
    );
  const [deleted, have] = DryRun ? ["Would delete", "would get"] : ["Deleted", "have"];
  return [
    ...(DryRun ? ["This is a dry run. Nothing was changed."] : []),
    ...Nodes.map((node) => (DryRun ? `Would lock out ${node}.` : `Locked out ${node}.`)),
    `${Updated} of ${Updated + MissedCount} agents ${have} the new ${ReplaceAuthority ? "agent CA and " : ""}gossip key.`,
    ...section("These fetch the new keys by themselves, once they reach a server:", missed(true)),
    ...section('These need a new invitation and "proconsul init -join":', missed(false)),
    ...section(
      "These datacenters keep their old keys:",
      Skipped.map(({ Datacenter, Reason }) => `${Datacenter}: ${Reason}`),
    ),
    ...section(`${deleted} these tokens:`, tokens(DeletedTokens)),
    ...section(`${deleted} these invitations:`, DeletedInvitations),
    ...section(
      "With these tokens an attacker can regain access. Other datacenters need them, so replace them now:",
      tokens(OpenTokens),
    ),
    ...section("The machine still has the tokens of these services. Replace them:", Services),
    ...(NewToken === "" || DryRun ? [] : [`The new management token is in ${tokenFile}. Keep a copy elsewhere.`]),
    ...(NewToken === ""
      ? []
      : ["The server also had all data, all other tokens and the key of the service CA. Replace those next."]),
    ...(ReplaceAuthority && !DryRun
      ? ['Programs with a copy of agent-ca.pem still trust the old CA. "proconsul authority show" prints the new one.']
      : []),
    ...(report.OutdatesSecrets === true && !DryRun ? [`The agents' secrets are now outdated. ${GET_CURRENT}.`] : []),
  ];
}

/** The commands. */
export const lockOutCommands: readonly CliCommand[] = [
  lockOut,
  { name: "authority", synopsis: "Shows or rotates the agent CA of a secure datacenter" },
  replace,
  show,
];
