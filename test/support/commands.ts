// The command line with all features, as the runtimes put it together.
import { loadCommands } from "../../src/cli/command-table.ts";
import type { CliCommand } from "../../src/cli/command.ts";
import type { CliIo } from "../../src/cli/io.ts";
import { runCli as runWith } from "../../src/cli/run.ts";
import { cliFeatures } from "../../src/features/commands.ts";

/** All are loaded now, because the module loader takes real time and many tests have a virtual clock. */
export const commandTable: readonly CliCommand[] = await loadCommands(cliFeatures.commands);

export const runCli = (io: CliIo): Promise<number> => runWith(io, cliFeatures);
