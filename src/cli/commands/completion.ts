// `completion bash`, `completion fish` and `completion zsh`: print a completion script.
import type { CliCommand, CommandModule } from "../command.ts";
import { completionScript, type Shell } from "../completion/scripts.ts";

const SETUP: readonly [Shell, where: string, line: string][] = [
  ["bash", "~/.bashrc", "source <(proconsul completion bash)"],
  ["fish", "~/.config/fish/config.fish", "proconsul completion fish | source"],
  ["zsh", "~/.zshrc, after compinit", "source <(proconsul completion zsh)"],
];

/** @param table loads all commands, including these. */
export function completionCommands(
  table: (ofFeatures: readonly CommandModule[]) => Promise<CliCommand[]>,
): CliCommand[] {
  const shells = SETUP.map(([shell, where, line]): CliCommand => ({
    name: `completion ${shell}`,
    synopsis: `Prints the completion script for ${shell}`,
    help: `Prints a script that completes commands and flags. Add this line to ${where}:\n\n    ${line}`,
    async run(call) {
      call.print(completionScript(shell, await table(call.features.commands)));
      return 0;
    },
  }));
  return [{ name: "completion", synopsis: "Prints shell completion scripts" }, ...shells];
}
