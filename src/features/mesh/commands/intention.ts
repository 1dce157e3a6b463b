// `intention`: which services may connect to each other.
// https://developer.hashicorp.com/consul/commands/intention
import { CliError, type CliCommand, type Invocation, UsageError } from "../../../cli/command.ts";
import { errorText, failed } from "../../../cli/error-text.ts";
import { columns } from "../../../cli/table.ts";
import { parseJsonText, readText } from "../../../cli/text-input.ts";
import type { IntentionInput, IntentionPair } from "../../../client/api/intention.ts";

const shown = ({ SourceName, DestinationName, Action, Permissions = [] }: IntentionInput): string =>
  `${SourceName} => ${DestinationName} (${Action || `${Permissions.length} permission${Permissions.length === 1 ? "" : "s"}`})`;

function pairOf({ args: [source, destination, extra] }: Invocation): IntentionPair {
  if (source === undefined || destination === undefined || extra !== undefined)
    throw new UsageError("Must specify two arguments: source and destination");
  return { source, destination };
}

/** The intention that the operands name: an ID, or a source and a destination. */
const namedBy = (call: Invocation): string | IntentionPair =>
  call.args.length < 2 ? call.operand("ID") : pairOf(call);

const create: CliCommand = {
  name: "intention create",
  synopsis: "Creates intentions",
  operands: "[options] SRC DST ...",
  help: `Allows connections from SRC to DST, or denies them. "*" stands for every service.

    $ proconsul intention create web db
    $ proconsul intention create -file one.json two.json`,
  flags: [
    { name: "allow", type: "bool", usage: "Allows the connections. This is the default." },
    { name: "deny", type: "bool", usage: "Denies the connections." },
    { name: "file", type: "bool", usage: "The arguments are JSON files with one intention each." },
    { name: "replace", type: "bool", usage: "Replaces an intention with the same source and destination." },
    {
      name: "meta",
      type: "string-map",
      placeholder: "key=value",
      usage: "Metadata for the intention. May be repeated.",
    },
  ],
  http: "datacenter",
  async run(call) {
    if (call.flags.bool("allow") && call.flags.bool("deny"))
      throw new UsageError("Only one of -allow or -deny may be specified.");
    const drafts = await draftsOf(call);
    for (const draft of drafts) await store(call, draft).catch(failed(`Error creating intention "${shown(draft)}"`));
    return 0;
  },
};

async function store(call: Invocation, draft: IntentionInput): Promise<void> {
  const { intention } = await call.client();
  const pair = { source: draft.SourceName, destination: draft.DestinationName };
  if (call.flags.bool("replace") && (await intention.get(pair)).value !== null) return intention.set(draft);
  await intention.create(draft);
  call.printRow(`Created: ${shown(draft)}`);
}

async function draftsOf(call: Invocation): Promise<IntentionInput[]> {
  if (call.flags.bool("file")) {
    call.operand("FILE");
    return Promise.all(
      call.args.map((path) =>
        readText(call, path)
          .then((json) => ({ ...(parseJsonText(json) as IntentionInput) }))
          .catch(failed(`Error reading ${path}`)),
      ),
    );
  }
  const { source, destination } = pairOf(call);
  const Action = call.flags.bool("deny") ? "deny" : "allow";
  return [
    {
      SourceName: bareName(source),
      DestinationName: bareName(destination),
      Action,
      Meta: Object.fromEntries(call.flags.map("meta")),
    },
  ];
}

const bareName = (name: string): string => name.replace(/^(?:default\/){1,2}/, "");

const get: CliCommand = {
  name: "intention get",
  past: true,
  synopsis: "Shows an intention",
  operands: "[options] SRC|ID [DST]",
  http: "datacenter",
  async run(call) {
    const which = namedBy(call);
    const { intention } = await call.client();
    const { value } = await intention.get(which, call.reads).catch(failed("Error reading the intention"));
    if (value === null) throw new CliError("Error reading the intention: Intention not found");
    const rows = [
      ["Source:", value.SourceName],
      ["Destination:", value.DestinationName],
      ["Action:", value.Action],
      ["ID:", value.ID ?? ""],
      ["Description:", value.Description],
      ...Object.entries(value.Meta ?? {}).map(([key, each]) => [`Meta[${key}]:`, each]),
      ["Created At:", value.CreatedAt ?? ""],
    ];
    call.print(columns(rows.filter(([, cell]) => cell)));
    return 0;
  },
};

const remove: CliCommand = {
  name: "intention delete",
  synopsis: "Deletes an intention",
  operands: "[options] SRC|ID [DST]",
  http: "datacenter",
  async run(call) {
    const which = namedBy(call);
    const { intention } = await call.client();
    await intention.delete(which).catch(failed("Error deleting the intention"));
    call.print("Intention deleted.");
    return 0;
  },
};

const list: CliCommand = {
  name: "intention list",
  past: true,
  synopsis: "Lists intentions",
  help: "Lists intentions, highest precedence first. Exits with 2 if there are none.",
  http: "datacenter",
  async run(call) {
    const { intention } = await call.client();
    const { value } = await intention.list(call.reads).catch(failed("Error listing intentions"));
    if (value.length === 0) {
      call.warn("There are no intentions.");
      return 2;
    }
    const rows = value.map((row) => [
      row.ID ?? "",
      row.SourceName,
      row.Action,
      row.DestinationName,
      String(row.Precedence),
    ]);
    call.print(columns([["ID", "Source", "Action", "Destination", "Precedence"], ...rows]));
    return 0;
  },
};

const match: CliCommand = {
  name: "intention match",
  past: true,
  synopsis: "Lists the intentions that apply to a service",
  operands: "[options] SERVICE",
  flags: [
    { name: "source", type: "bool", usage: "Matches the service as a source." },
    { name: "destination", type: "bool", usage: "Matches the service as a destination. This is the default." },
  ],
  http: "datacenter",
  async run(call) {
    const name = call.operand("SERVICE");
    if (call.flags.bool("source") && call.flags.bool("destination"))
      throw new UsageError("Only one of -source or -destination may be specified.");
    const by = call.flags.bool("source") ? "source" : "destination";
    const { intention } = await call.client();
    const { value } = await intention.match(by, name, call.reads).catch(failed("Error matching intentions"));
    for (const row of value) call.printRow(shown(row));
    return 0;
  },
};

const check: CliCommand = {
  name: "intention check",
  past: true,
  synopsis: "Tells whether a connection is allowed",
  operands: "[options] SRC DST",
  help: "Exits with 0 if SRC may connect to DST, with 1 if it may not, and with 2 if the check fails.",
  failureCode: 2,
  http: "datacenter",
  async run(call) {
    const pair = pairOf(call);
    try {
      const { intention } = await call.client();
      const isAllowed = await intention.check(pair, call.reads);
      call.print(isAllowed ? "Allowed" : "Denied");
      return isAllowed ? 0 : 1;
    } catch (error) {
      call.warn(`Error checking the connection: ${errorText(error)}`);
      return 2;
    }
  },
};

/** The `intention` group and its commands. */
export const intentions: readonly CliCommand[] = [
  { name: "intention", synopsis: "Controls which services may connect to each other" },
  check,
  create,
  remove,
  get,
  list,
  match,
];
