// `services`: registers and deregisters services with the local agent, from files or flags.
import type { ServiceRegistration } from "../../client/types.ts";
import { configFormat } from "../../config/merge.ts";
import { parseHcl } from "../../config/syntax/hcl.ts";
import { DefinitionError } from "../../config/definitions/definition-decoder.ts";
import { parseJson } from "../../config/syntax/json.ts";
import { Places } from "../../config/definition-positions.ts";
import type { RawObject } from "../../config/syntax/raw-value.ts";
import { isRawObject } from "../../config/syntax/raw-value.ts";
import { decodeServiceDefinition } from "../../config/definitions/service-definition.ts";
import { settingsOf } from "../../config/parse-settings.ts";
import { NO_GATEWAYS } from "../../types/no-gateways.ts";
import { quote } from "../../util/quote.ts";
import type { CliCommand, Invocation } from "../command.ts";
import { CliError, UsageError } from "../command.ts";
import { readConfigFiles } from "../config-files.ts";
import { attempt } from "../error-text.ts";
import { readText } from "../text-input.ts";

const register: CliCommand = {
  name: "services register",
  synopsis: "Registers services with the agent",
  operands: "[options] [FILE_OR_DIRECTORY ...]",
  help: `Registers the services that files describe, as "service" or "services" in
the agent's own configuration, or the one that flags describe. In a directory,
the .json and .hcl files are read. "-" reads standard input. Services remain
until they are deregistered.

    $ proconsul services register web.json
    $ proconsul services register -name=web -port=8080`,
  flags: [
    { name: "address", type: "string", usage: "Address of the service. The default is the node's address." },
    { name: "id", type: "string", usage: "Id of the instance. The default is the name." },
    { name: "kind", type: "string", usage: "Kind of the service, for proxies and gateways." },
    { name: "meta", type: "string-map", placeholder: "key=value", usage: "Metadata. May be given repeatedly." },
    { name: "name", type: "string", usage: "Name of the service." },
    { name: "port", type: "int", placeholder: "int", usage: "Port of the service." },
    { name: "socket", type: "string", placeholder: "path", usage: "Unix socket of the service, instead of a port." },
    { name: "tag", type: "strings", usage: "A tag. May be given repeatedly." },
    {
      name: "tagged-address",
      type: "string-map",
      placeholder: "name=address:port",
      usage: "A named address, such as wan=203.0.113.9:80. May be given repeatedly.",
    },
  ],
  http: "agent",
  async run(call) {
    const given = register.flags?.find(({ name }) => call.flags.has(name));
    if (call.args.length > 0 && given !== undefined)
      throw new UsageError(`Service registration requires arguments or -${given.name}, not both.`);
    const services = call.args.length > 0 ? await servicesOf(call) : [fromFlags(call)];
    const { agent } = await call.client();
    for (const service of services) {
      const name = field(service, "name");
      await attempt(`Error registering service ${quote(name)}`, () =>
        agent.registerService(service as ServiceRegistration),
      );
      call.printRow(`Registered service: ${name}`);
      if (field(service, "kind").endsWith("-gateway"))
        call.warn(`Warning: no proxy runs for it, because ${NO_GATEWAYS}`);
    }
    return 0;
  },
};

const deregister: CliCommand = {
  name: "services deregister",
  synopsis: "Deregisters services from the agent",
  operands: "[options] [FILE_OR_DIRECTORY ...]",
  help: `Deregisters the services that files describe, or the one with an id.

    $ proconsul services deregister -id=web-1`,
  flags: [{ name: "id", type: "string", usage: "Id of the instance to deregister." }],
  http: "agent",
  async run(call) {
    const id = call.flags.string("id");
    if (id === "" && call.args.length === 0)
      throw new UsageError("Service deregistration requires at least one argument or -id.");
    if (id !== "" && call.args.length > 0)
      throw new UsageError("Service deregistration requires arguments or -id, not both.");
    const ids = id === "" ? (await servicesOf(call)).map(idOf) : [id];
    const { agent } = await call.client();
    for (const each of ids) {
      await attempt(`Error deregistering service ${quote(each)}`, () => agent.deregisterService(each));
      call.printRow(`Deregistered service: ${each}`);
    }
    return 0;
  },
};

/** Reads the services of all files and directories in order, and validates them all before any is sent. */
async function servicesOf(call: Invocation): Promise<RawObject[]> {
  const services: RawObject[] = [];
  for (const path of call.args) {
    const found = await servicesAt(call, path);
    if (found.length === 0) throw new CliError(`Error: ${path} has no service definition`);
    services.push(...found);
  }
  return services;
}

/** Reads the services of a file, or of a directory's .json and .hcl files. Files in a directory need not define any. */
async function servicesAt(call: Invocation, path: string): Promise<RawObject[]> {
  const isFolder = path !== "-" && (await call.io.stat(path))?.isDirectory === true;
  if (!isFolder) return fileServices(path, await readText(call, path));
  const { sources, warnings } = await readConfigFiles(call.io, [path], null);
  for (const warning of warnings) call.warn(warning);
  return sources.flatMap(({ name, text }) => fileServices(name, text));
}

function fileServices(path: string, source: string): RawObject[] {
  const failed = (why: string, cause?: unknown): CliError =>
    new CliError(`Error: failed to parse ${path}: ${why}`, { cause });
  try {
    const document = configFormat(path) === "json" ? parseJson(source) : parseHcl(source);
    const result = settingsOf(document);
    if ("errors" in result) throw failed(result.errors.join("\n"));
    const { settings } = result;
    const single = settings.get("service") as RawObject | undefined;
    const services = [...((settings.get("services") ?? []) as RawObject[]), ...(single === undefined ? [] : [single])];
    // Remembers where in the file each definition stands, so that an error can give its position.
    const places = new Places();
    places.add(path, document.positions);
    for (const service of services) judge(service, places);
    return services.map(withLists);
  } catch (error) {
    if (error instanceof CliError) throw error;
    throw failed((error as Error).message, error);
  }
}

/** Validates a service. @throws CliError with the file and position. */
function judge(service: RawObject, places: Places): void {
  try {
    decodeServiceDefinition(service, { source: "file" });
  } catch (error) {
    const { message } = error as Error;
    const at = error instanceof DefinitionError ? error.at : null;
    throw new CliError(`Error: ${places.told(message, at?.object ?? service, at?.key)}`, { cause: error });
  }
}

/** Wraps a single HCL block in a list where the API expects one. Other servers may not accept a bare block. */
function withLists(service: RawObject): RawObject {
  const copy: RawObject = Object.create(null) as RawObject;
  for (const [key, value] of Object.entries(service)) {
    const isList = /^(checks|ports)$/i.test(key);
    copy[key] = isList && isRawObject(value) ? [value] : value;
  }
  return copy;
}

function fromFlags(call: Invocation): RawObject | ServiceRegistration {
  const { flags } = call;
  if (!flags.has("name") || flags.string("name") === "")
    throw new UsageError("Service registration requires at least one argument or -name.");
  const addresses = Array.from(flags.map("tagged-address")).map(([name, value]) => [name, taggedAddress(value)]);
  const meta = Array.from(flags.map("meta"));
  const tags = [...flags.strings("tag")];
  return {
    Name: flags.string("name"),
    ...(flags.string("id") === "" ? {} : { ID: flags.string("id") }),
    ...(flags.string("kind") === "" ? {} : { Kind: flags.string("kind") }),
    ...(flags.string("address") === "" ? {} : { Address: flags.string("address") }),
    ...(flags.has("port") ? { Port: flags.number("port") } : {}),
    ...(flags.string("socket") === "" ? {} : { SocketPath: flags.string("socket") }),
    ...(tags.length === 0 ? {} : { Tags: tags }),
    ...(meta.length === 0 ? {} : { Meta: Object.fromEntries(meta) }),
    ...(addresses.length === 0 ? {} : { TaggedAddresses: Object.fromEntries(addresses) }),
  };
}

function taggedAddress(value: string): { Address: string; Port: number } {
  const [, bracketed, plain, port] = /^(?:\[([^\]]*)\]|([^:]*))(?::(\d+))?$/.exec(value) ?? [];
  const address = bracketed ?? plain ?? value;
  return { Address: address, Port: port === undefined ? 0 : Number(port) };
}

function idOf(service: RawObject): string {
  return field(service, "id") || field(service, "name");
}

/** Looks up a string field, ignoring case. */
function field(service: RawObject | ServiceRegistration, name: string): string {
  for (const [key, value] of Object.entries(service))
    if (key.toLowerCase() === name && typeof value === "string") return value;
  return "";
}

export const services: readonly CliCommand[] = [register, deregister];
