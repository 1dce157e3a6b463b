// `version`: prints the program and protocol versions.
import { stringifyJson } from "../../util/json.ts";
import { FORMAT_VERSIONS, formatVersionsText } from "../../version.ts";
import type { CliCommand } from "../command.ts";
import { CliError } from "../command.ts";
import type { VersionInfo } from "../io.ts";

export const version: CliCommand = {
  name: "version",
  synopsis: "Prints the version",
  flags: [
    { name: "format", type: "string", placeholder: "format", usage: '"pretty" or "json". The default is pretty.' },
  ],
  async run(call) {
    const format = call.flags.string("format", "pretty");
    if (format === "pretty") call.print(versionText(call.io.version));
    else if (format === "json") {
      const { version, revision, buildDate } = call.io.version;
      const [core = "", prerelease = ""] = version.split(/-(.*)/s);
      const RPC = { Default: 2, Min: 2, Max: 3 };
      const own = { Version: core, Revision: revision, Prerelease: prerelease, BuildDate: buildDate };
      // Consul calls the field RPC; Protocol is an alias for compatibility.
      const Level = { Min: FORMAT_VERSIONS.min, Max: FORMAT_VERSIONS.max };
      const facts = { ...own, RPC, Protocol: RPC, Level };
      call.print(stringifyJson(facts, true));
    } else throw new CliError(`Invalid format: ${format}`);
    return 0;
  },
};

/** Formats the version as several lines, without a trailing newline. */
export function versionText({ version, revision, buildDate }: VersionInfo): string {
  const lines = [`Proconsul v${version}`];
  if (revision !== "") lines.push(`Revision ${revision}`);
  if (buildDate !== "") lines.push(`Build Date ${buildDate}`);
  lines.push("Protocol 2 spoken by default, understands 2 to 3");
  lines.push(`Level ${formatVersionsText()} between servers`);
  return lines.join("\n");
}
