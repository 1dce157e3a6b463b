// `init -rebuild`: adds to the command `init` a way to set a machine up from a backup. Not in Consul.
import { type CliCommand, type Invocation, UsageError } from "../../../cli/command.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import { initCommand, type Rebuilding, tokenFile } from "../../init/commands/init.ts";

const text = (name: string, placeholder: string, usage: string): FlagSpec => ({
  name,
  type: "string",
  placeholder,
  usage,
});

const rebuildFlags: readonly FlagSpec[] = [
  text(
    "rebuild",
    "path",
    'Rebuilds a lost datacenter, with the file from "recovery-file save". "-" reads standard input.',
  ),
  text("from", "url", "With -rebuild: the archive, if it has moved. Backups then go there too."),
  text("snapshot", "path", "With -rebuild: a snapshot file to use instead of the archive."),
  text("at", "moment", "With -rebuild: an index, an age or a time in the archive. The default is its newest state."),
  text("timeline", "id", 'With -rebuild: the timeline to read, if "backup list" shows several.'),
  {
    name: "rehearse",
    type: "bool",
    usage:
      "With -rebuild: makes a copy that leaves the original alone. That is the default if the original is found running.",
  },
  { name: "force", type: "bool", usage: "With -rebuild: proceeds even if a newer recovery file was saved." },
];

/** @throws UsageError if they do not fit the other flags. */
function checkFlags({ flags }: Invocation): void {
  const given = rebuildFlags.find(({ name }) => flags.has(name));
  if (given === undefined) return;
  if (!flags.has("rebuild")) throw new UsageError(`-${given.name} needs -rebuild`);
  if (flags.has("join")) throw new UsageError("-rebuild cannot be used with -join: it sets up the first server");
  if (flags.has("datacenter")) throw new UsageError("-datacenter cannot be used with -rebuild: the file names it");
}

const setUp: Rebuilding["setUp"] = async (call, request, host) => {
  const { checkUnused, initialize } = await import("../../init/machine/initialize.ts");
  // A replay may take long, so a used machine is refused first.
  await checkUnused(request, host);
  const { rebuild, notes } = await (await import("../rehearsal.ts")).planRebuild(call, host);
  const { rebuiltServer } = await import("../rebuilt-files.ts");
  const machine = await initialize({ ...request, rebuild: rebuiltServer(rebuild) }, host, call.io);
  call.print(`Rebuilt datacenter ${machine.datacenter} on ${machine.config.nodeName}. The old tokens work again.`);
  call.print(`A new management token is in ${tokenFile(machine.config)}.`);
  for (const note of notes) call.print(note);
  return machine;
};

/** The whole command, with every way to set a machine up. */
export const init: CliCommand = initCommand({ flags: rebuildFlags, checkFlags, setUp });
