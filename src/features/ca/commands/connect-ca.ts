// `connect ca`: reads and changes the configuration of the service CA.
// https://developer.hashicorp.com/consul/commands/connect/ca
import { CliError, type CliCommand, type Invocation, UsageError } from "../../../cli/command.ts";
import { failed } from "../../../cli/error-text.ts";
import { parseJsonText, readText } from "../../../cli/text-input.ts";
import type { CaConfiguration } from "../../../types/ca.ts";
import { stringifyJson } from "../../../util/json.ts";

const getConfig: CliCommand = {
  name: "connect ca get-config",
  synopsis: "Prints the configuration of the service CA",
  http: "datacenter",
  async run(call) {
    call.print(stringifyJson(await current(call), true));
    return 0;
  },
};

const setConfig: CliCommand = {
  name: "connect ca set-config",
  synopsis: "Configures the service CA, or rotates its root",
  flags: [
    { name: "config-file", type: "string", usage: "JSON file with the new configuration." },
    { name: "rotate", type: "bool", usage: "Generate a new root. Without -config-file, keep the configuration." },
    {
      name: "force-without-cross-signing",
      type: "bool",
      usage: "Rotate even if the old root's key is lost. Connections can fail until all have the new root.",
    },
  ],
  http: "datacenter",
  async run(call) {
    const path = call.flags.string("config-file");
    const rotate = call.flags.bool("rotate");
    if (path === "" && !rotate) throw new UsageError("The -config-file flag is required");
    const given = path === "" ? await current(call) : parsed(await readText(call, path));
    const forced = call.flags.bool("force-without-cross-signing") && { ForceWithoutCrossSigning: true };
    const { ca } = await call.client();
    await ca.configure({ ...given, ...forced }, { rotate }).catch(failed("Error setting CA configuration"));
    call.print("Configuration updated!");
    return 0;
  },
};

async function current(call: Invocation): Promise<CaConfiguration> {
  const { ca } = await call.client();
  const read = await ca.configuration().catch(failed("Error querying CA configuration"));
  return read.value;
}

function parsed(text: string): Partial<CaConfiguration> {
  try {
    return parseJsonText(text) as Partial<CaConfiguration>;
  } catch (error) {
    throw new CliError(`Error parsing config file: ${(error as Error).message}`, { cause: error });
  }
}

/** The `connect` commands. */
export const connectCa: readonly CliCommand[] = [
  { name: "connect", synopsis: "Manages the certificates of services" },
  { name: "connect ca", synopsis: "Shows and changes the service CA" },
  getConfig,
  setConfig,
];
