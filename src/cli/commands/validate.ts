// `validate`: checks configuration files as the agent would, without starting one.
import { buildConfig } from "../../config/agent-config.ts";
import type { ConfigFormat } from "../../config/agent-flags.ts";
import { idleSettingWarnings } from "../../config/idle-settings.ts";
import { tlsSettingInUse } from "../../config/tls-config.ts";
import { OperationalError } from "../../types/error.ts";
import { CliError, type CliCommand, type Invocation, UsageError } from "../command.ts";
import { readConfigFiles } from "../config-files.ts";
import type { MachineInfo } from "../io.ts";

export const validate: CliCommand = {
  name: "validate",
  synopsis: "Checks configuration files",
  operands: "[options] FILE_OR_DIRECTORY ...",
  help: `Checks the given files and directories together, as the agent would
when it starts. The exit code is 0 when it would start with them.

A folder for "plan" and "apply" is checked without a server, as if the
datacenter had nothing else.`,
  flagsAnywhere: true,
  flags: [
    {
      name: "config-format",
      type: "string",
      placeholder: "format",
      usage: '"hcl" or "json": the format of all files, whatever their extension.',
    },
    { name: "env", type: "string", placeholder: "name", usage: "For a folder of settings: only this environment." },
    { name: "quiet", type: "bool", usage: "Print only errors." },
    {
      name: "skip-certificates",
      type: "bool",
      usage: "Do not open certificate and key files, for example because they are on another machine.",
    },
  ],
  async run(call) {
    const { flags, args } = call;
    if (args.length === 0) throw new UsageError("Must specify at least one config file or directory");
    const isOneFolder = args.length === 1 && (await call.io.stat(args[0]!).catch(() => null))?.isDirectory === true;
    // A single folder may be a stack for "plan" and "apply". A feature then checks it, and returns the exit code.
    const code = isOneFolder ? await call.features.validateFolder?.(call, args[0]!) : null;
    if (typeof code === "number") return code;
    const format = flags.string("config-format");
    if (format !== "" && format !== "hcl" && format !== "json")
      throw new CliError("-config-format must be either 'hcl' or 'json'");
    const warnings = await judge(call, format === "" ? null : format).catch((error: unknown) => {
      if (!(error instanceof CliError || error instanceof OperationalError)) throw error;
      throw new CliError(`Config validation failed: ${error.message}`, { cause: error });
    });
    if (flags.bool("quiet")) return 0;
    for (const warning of warnings) call.warn(warning);
    call.print("Configuration is valid!");
    return 0;
  },
};

/** Used when the runtime has no host information, so that valid files do not fail for lack of an address. */
const someMachine: MachineInfo = {
  hostname: "localhost",
  interfaces: [{ name: "eth0", address: "10.0.0.1", prefixBits: 8, loopback: false }],
};

/** Returns the warnings. @throws CliError listing every error, or OperationalError for a feature's setting. */
async function judge(call: Invocation, format: ConfigFormat | null): Promise<string[]> {
  const { sources, warnings } = await readConfigFiles(call.io, call.args, format);
  const { hostname, interfaces } = (await call.io.machine?.()) ?? someMachine;
  const result = buildConfig({ sources, flags: null, hostname, interfaces });
  if ("errors" in result) throw new CliError(result.errors.join("\n"));
  for (const feature of await call.features.all()) await feature.validate?.(result.config);
  // Loaded on first use, because it brings parts of the agent with it.
  const { checkStart } = await import("../validate-start.ts");
  warnings.push(...(await checkStart(call.io, result.config)));
  // With -skip-certificates, the certificate files may be on another machine, so they are not opened.
  const isForHere = !call.flags.bool("skip-certificates");
  if (isForHere && tlsSettingInUse(result.config) !== null)
    warnings.push(...((await call.io.checkCertificates?.(result.config)) ?? []));
  return [...warnings, ...result.warnings, ...idleSettingWarnings(result.config)];
}
