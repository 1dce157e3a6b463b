// `invite`: creates, lists and deletes the invitations with which machines join. Not in Consul.
import { type CliCommand, type Invocation, UsageError } from "../../../cli/command.ts";
import { attempt } from "../../../cli/error-text.ts";
import { formatFlag, wantsJson } from "../../../cli/format-flag.ts";
import { columns } from "../../../cli/table.ts";
import { segment } from "../../../client/transport.ts";
import type { ShownInvitation } from "../../../types/invitation.ts";
import { formatDuration } from "../../../util/duration.ts";

const PATH = "operator/invitation";

const roleOf = ({ Server, Datacenter }: ShownInvitation): string =>
  Datacenter !== "" ? `first server of ${Datacenter}` : Server ? "server" : "client agent";

const create: CliCommand = {
  name: "invite create",
  synopsis: "Creates an invitation",
  help: `Prints an invitation for "proconsul init -join". By default it admits one
client agent, and is valid for one hour. It needs acl = "write".

    $ proconsul invite create -server -uses=2

An invitation for a server grants everything. It is shown only once.

With -datacenter and the name of a datacenter that does not exist yet, it admits
that datacenter's first server. With -worker too, that datacenter is a Worker.
Its invitation grants everything, and lasts until you delete it:

    $ proconsul invite create -datacenter=edge -worker https://edge.example.com |
        npx wrangler secret put PROCONSUL_INVITATION
    $ npx wrangler deploy`,
  http: "datacenter",
  flags: [
    { name: "server", type: "bool", usage: "Admits servers instead of client agents." },
    { name: "uses", type: "int", usage: "How many machines it admits. The default is 1." },
    { name: "ttl", type: "duration", usage: "How long it is valid. The default is 1h, and a server's limit is 24h." },
    { name: "node", type: "string", usage: "Admits only a machine with this node name." },
    { name: "worker", type: "string", placeholder: "url", usage: "Invites the Cloudflare Worker at this address." },
  ],
  async run(call) {
    const { flags } = call;
    if (flags.has("worker")) return inviteWorker(call);
    for (const name of ["uses", "ttl"])
      if (flags.number(name, 1) <= 0) throw new UsageError(`-${name} must be above 0`);
    const { transport } = await call.client();
    // For every other command, the flag selects a datacenter that exists.
    const named = flags.string("datacenter");
    const here = { datacenter: "" };
    const known = named === "" ? [] : (await transport.read<string[]>("catalog/datacenters", here)).value;
    const isNew = named !== "" && !known.includes(named);
    const body = {
      Server: flags.bool("server") || isNew,
      Datacenter: isNew ? named : "",
      Node: flags.string("node"),
      Uses: flags.number("uses", 1),
      TTL: flags.has("ttl") ? formatDuration(flags.number("ttl")) : "",
    };
    const made = await attempt("Failed to create the invitation", () =>
      transport.write<ShownInvitation & { Invitation: string }>("PUT", PATH, isNew ? here : {}, {}, body),
    );
    // Only the invitation goes to standard output, so that it can be piped.
    call.print(made.Invitation);
    const machines = made.Uses === 1 ? "1 machine" : `${made.Uses} machines`;
    call.warn(`It lets ${machines} join (role: ${roleOf(made)}) until ${made.ExpirationTime}. Its ID is ${made.ID}.`);
    return 0;
  },
};

async function inviteWorker(call: Invocation): Promise<number> {
  const { flags } = call;
  const body = { Datacenter: flags.string("datacenter"), Address: flags.string("worker") };
  if (body.Datacenter === "")
    throw new UsageError("-worker needs -datacenter, with the name in the Worker's DATACENTERS");
  const other = ["server", "uses", "ttl", "node"].find((name) => flags.has(name));
  if (other !== undefined) throw new UsageError(`-${other} does not apply to a Worker`);
  const { transport } = await call.client();
  const { ID, Invitation } = await attempt("Failed to create the invitation", () =>
    transport.write<{ ID: string; Invitation: string }>("PUT", `${PATH}s/worker`, { datacenter: "" }, {}, body),
  );
  call.print(Invitation);
  call.warn(`The servers connect once this is the Worker's secret PROCONSUL_INVITATION. Its ID is ${ID}.`);
  call.warn('Then run "npx wrangler deploy".');
  return 0;
}

const rowOf = (each: ShownInvitation): string[] =>
  each.Worker === undefined
    ? [
        each.ID,
        roleOf(each),
        `${each.UsedBy.length} of ${each.Uses}`,
        each.ExpirationTime,
        each.CreatedBy,
        each.UsedBy.map(({ Node }) => Node).join(", "),
      ]
    : [each.ID, `Worker ${each.Datacenter}`, "-", "never", "-", each.Worker];

const list: CliCommand = {
  name: "invite list",
  synopsis: "Lists the invitations, and who used them",
  http: "datacenter",
  flags: [formatFlag],
  async run(call) {
    const isJson = wantsJson(call.flags);
    const { transport } = await call.client();
    const { value } = await attempt("Failed to list the invitations", () =>
      transport.read<ShownInvitation[]>(`${PATH}s`, call.reads),
    );
    const rows = value.map(rowOf);
    if (isJson) call.print(JSON.stringify(value, null, 4));
    else if (rows.length === 0) call.warn("There are no invitations.");
    else call.print(columns([["ID", "For", "Used", "Expires", "Made by", "Used by"], ...rows]));
    return 0;
  },
};

const remove: CliCommand = {
  name: "invite delete",
  synopsis: "Deletes an invitation",
  operands: "[options] ID",
  help: "Machines that have used it stay, and so do their tokens. A Worker is cut off.",
  http: "datacenter",
  async run(call) {
    const id = call.operand("ID");
    if (/^pc[iw]\d+_/.test(id)) throw new UsageError('Give the ID from "proconsul invite list", not the invitation');
    const { transport } = await call.client();
    await attempt("Failed to delete the invitation", () => transport.write("DELETE", `${PATH}/${segment(id)}`));
    call.print(`Deleted invitation ${id}.`);
    return 0;
  },
};

/** The group and its commands. */
export const inviteCommands: readonly CliCommand[] = [
  { name: "invite", synopsis: "Invites machines to a secure datacenter" },
  create,
  list,
  remove,
];
