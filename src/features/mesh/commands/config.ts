// `config`: configuration entries, read from HCL or JSON.
import { CliError, type CliCommand, type Invocation, UsageError } from "../../../cli/command.ts";
import { attempt, errorText, failed } from "../../../cli/error-text.ts";
import { printableLine } from "../../../cli/escape-control-characters.ts";
import { readText } from "../../../cli/text-input.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import { parseHcl } from "../../../config/syntax/hcl.ts";
import { plainObject, type RawObject } from "../../../config/syntax/raw-value.ts";
import type { ConfigEntryInput } from "../../../types/records.ts";
import { stringifyJson } from "../../../util/json.ts";
import { warnOfRoutes } from "./route-warnings.ts";

const casFlags: readonly FlagSpec[] = [
  { name: "cas", type: "bool", usage: "Only if the entry's index is -modify-index." },
  { name: "modify-index", type: "uint", placeholder: "uint", usage: "Index for -cas." },
];
const kindFlag: FlagSpec = { name: "kind", type: "string", usage: "Kind of the entry, such as service-defaults." };
const nameFlag: FlagSpec = { name: "name", type: "string", usage: "Name of the entry." };

const write: CliCommand = {
  name: "config write",
  synopsis: "Writes a configuration entry",
  operands: "[options] FILE",
  help: `Writes the entry that FILE holds, in HCL or JSON; "-" reads standard input.
It warns of the fields that sidecars do not obey, and of routes that lead to no
healthy instance.

    $ proconsul config write web.hcl`,
  flags: casFlags,
  http: "datacenter",
  async run(call) {
    const entry = await readEntry(call, call.operand("FILE"));
    const { kind, name } = entryName(entry);
    const { config, transport } = await call.client();
    const { withoutDefaults } = await import("../config-entry/without-defaults.ts");
    const done = await attempt(`Error writing config entry ${kind}/${name}`, () =>
      config.set(withoutDefaults(entry) as RawObject & { Kind: string }, casOptions(call)),
    );
    if (!done) throw new CliError(`Error writing config entry ${kind}/${name}: CAS failed`);
    call.printRow(`Config entry written: ${kind}/${name}`);
    await warnOfUnobeyed(call, entry);
    await warnOfRoutes(call, transport, { kind, name });
    return 0;
  },
};

async function warnOfUnobeyed(call: Invocation, given: RawObject): Promise<void> {
  const { readConfigEntry } = await import("../endpoints/config-entry.ts");
  const { unobeyedInEntry } = await import("../xds/resources/unobeyed.ts");
  let entry: ConfigEntryInput;
  try {
    entry = readConfigEntry(given);
  } catch {
    // The agent accepted it, so it is Consul or a later version, and knows better.
    return;
  }
  for (const { message } of unobeyedInEntry(entry)) call.warn(`Warning: ${printableLine(message)}`);
}

const read: CliCommand = {
  name: "config read",
  past: true,
  synopsis: "Prints a configuration entry as JSON",
  flags: [kindFlag, nameFlag],
  http: "datacenter",
  async run(call) {
    const { kind, name } = named(call);
    const { config } = await call.client();
    const entry = await config.get(kind, name, call.reads).catch(failed(`Error reading config entry ${kind}/${name}`));
    if (entry.value === null)
      throw new CliError(
        `Error reading config entry ${kind}/${name}: Config entry not found for "${kind}" / "${name}"`,
      );
    call.print(stringifyJson(entry.value, true));
    return 0;
  },
};

const list: CliCommand = {
  name: "config list",
  past: true,
  synopsis: "Lists the configuration entries of a kind",
  flags: [
    kindFlag,
    { name: "filter", type: "string", placeholder: "expression", usage: "Only entries that match this expression." },
  ],
  http: "datacenter",
  async run(call) {
    const kind = call.flags.string("kind");
    if (kind === "") throw new UsageError("Must specify the -kind parameter");
    const { config } = await call.client();
    try {
      const filter = call.flags.string("filter") || undefined;
      for (const entry of (await config.list(kind, { ...call.reads, filter })).value) call.printRow(entry.Name);
    } catch (error) {
      throw new CliError(`Error listing config entries for kind "${kind}": ${errorText(error)}`, { cause: error });
    }
    return 0;
  },
};

const remove: CliCommand = {
  name: "config delete",
  synopsis: "Deletes a configuration entry",
  help: `Deletes the entry with the given kind and name, or the one that a file describes.
It warns if requests then lead to no healthy instance.`,
  flags: [
    kindFlag,
    nameFlag,
    {
      name: "filename",
      type: "string",
      placeholder: "path",
      usage: "File with the entry, instead of -kind and -name.",
    },
    ...casFlags,
  ],
  http: "datacenter",
  async run(call) {
    const file = call.flags.string("filename");
    if (file !== "" && (call.flags.has("kind") || call.flags.has("name")))
      throw new UsageError("filename can't be used with kind or name");
    if (call.flags.bool("cas") && !call.flags.has("modify-index"))
      throw new UsageError("Must specify a -modify-index greater than 0 with -cas");
    const { kind, name } = file === "" ? named(call) : entryName(await readEntry(call, file));
    const { config, transport } = await call.client();
    const done = await attempt(`Error deleting config entry ${kind}/${name}`, () =>
      config.delete(kind, name, casOptions(call)),
    );
    if (!done) throw new CliError(`Config entry not deleted: ${kind}/${name}`);
    call.printRow(`Config entry deleted: ${kind}/${name}`);
    await warnOfRoutes(call, transport, { kind, name });
    return 0;
  },
};

function named(call: Invocation): { kind: string; name: string } {
  const kind = call.flags.string("kind");
  const name = call.flags.string("name");
  if (kind === "") throw new UsageError("Must specify the -kind parameter");
  if (name === "") throw new UsageError("Must specify the -name parameter");
  return { kind, name };
}

function casOptions(call: Invocation): { cas?: number | bigint } {
  return call.flags.bool("cas") ? { cas: call.flags.uint("modify-index") } : {};
}

/** Returns the entry as written. The server validates its fields and accepts either spelling. */
async function readEntry(call: Invocation, path: string): Promise<RawObject> {
  const source = await readText(call, path);
  if (source.trim() === "") throw new CliError("Failed to decode config entry input: the input is empty");
  try {
    return plainObject(parseHcl(source).root);
  } catch (error) {
    throw new CliError(`Failed to decode config entry input: ${(error as Error).message}`, { cause: error });
  }
}

function entryName(entry: RawObject): { kind: string; name: string } {
  const kind = entry.Kind ?? entry.kind;
  if (typeof kind !== "string")
    throw new CliError(
      "Failed to decode config entry input: Payload does not contain a kind/Kind key at the top level",
    );
  const name = entry.Name ?? entry.name ?? "";
  return { kind, name: String(name) };
}

/** The subcommands of `config`. */
export const configEntries: readonly CliCommand[] = [
  { name: "config", synopsis: "Reads and writes configuration entries" },
  write,
  read,
  list,
  remove,
];
