// Writes completion scripts. They contain all commands and flags, so pressing Tab does not start the program.
import type { CliCommand } from "../command.ts";
import { type Choices, choicesOf, type FlagChoice } from "./choices.ts";

/** The shells that have completion. */
export type Shell = "bash" | "fish" | "zsh";

/** Returns a script that can be sourced, or saved in the shell's completion folder. */
export function completionScript(shell: Shell, table: readonly CliCommand[]): string {
  return { bash, fish, zsh }[shell](choicesOf(table));
}

const shellQuote = (text: string): string => `'${text.replaceAll("'", String.raw`'\''`)}'`;
const fishQuote = (text: string): string => `'${text.replaceAll(/['\\]/g, String.raw`\$&`)}'`;

function bash(all: readonly Choices[]): string {
  const cases = all.map(({ command, subcommands, flags, takesFiles }) => {
    const list = (kind: FlagChoice["value"]): string =>
      shellQuote(flags.flatMap(({ name, value }) => (value === kind ? `-${name}` : [])).join(" "));
    const names = shellQuote(subcommands.map(({ name }) => name).join(" "));
    const lists = `subcommands=${names} switches=${list("none")} paths=${list("path")} texts=${list("text")}`;
    return `    ${shellQuote(command)}) ${lists} files=${takesFiles} ;;`;
  });
  return `# bash completion for proconsul
_proconsul_choices() {
  case $1 in
${cases.join("\n")}
    *) return 1 ;;
  esac
}

_proconsul() {
  local name=proconsul at=1 word=$2 flag=$3 subcommands switches paths texts files
  _proconsul_choices "$name"
  while ((at < COMP_CWORD)) && _proconsul_choices "$name \${COMP_WORDS[at]}"; do
    name+=" \${COMP_WORDS[at]}"
    at=$((at + 1))
  done
  # bash splits -flag=value into three words.
  [[ $flag == = ]] && flag=\${COMP_WORDS[COMP_CWORD - 2]}
  flag=\${flag/#--/-}
  COMPREPLY=()
  if [[ " $paths " == *" $flag "* ]]; then
    compopt -o default
  elif [[ " $texts " == *" $flag "* ]]; then
    return
  elif [[ $word == -* ]]; then
    mapfile -t COMPREPLY < <(compgen -W "$switches $paths $texts" -- "\${word/#--/-}")
  else
    if ((at == COMP_CWORD)); then mapfile -t COMPREPLY < <(compgen -W "$subcommands" -- "$word"); fi
    if $files; then compopt -o default; fi
  fi
}

complete -F _proconsul proconsul`;
}

function zsh(all: readonly Choices[]): string {
  const spec = ({ name, about, value }: FlagChoice): string => {
    const description = `[${about.replaceAll(/[\\[\]:]/g, String.raw`\$&`)}]`;
    if (value === "none") return `-${name}${description}`;
    return `*-${name}=${description}:${value === "path" ? "path:_files" : "value: "}`;
  };
  const cases = all.map(({ command, subcommands, flags, takesFiles }) => {
    const names = subcommands.map(({ name, about }) => shellQuote(`${name}:${about}`));
    const specs = [...flags.map(spec), takesFiles ? "*:file:_files" : "*:argument:()"].map(shellQuote);
    return `    ${shellQuote(command)}) subcommands=(${names.join(" ")}) specs=(${specs.join(" ")}) ;;`;
  });
  return `#compdef proconsul
_proconsul_choices() {
  case $1 in
${cases.join("\n")}
    *) return 1 ;;
  esac
}

_proconsul() {
  local name=proconsul
  local -a subcommands specs
  _proconsul_choices $name
  while ((CURRENT > 2)) && _proconsul_choices "$name $words[2]"; do
    name+=" $words[2]"
    shift words
    ((CURRENT--))
  done
  if ((CURRENT == 2 && $#subcommands)) && [[ $PREFIX != -* ]]; then
    _describe command subcommands
  else
    _arguments : $specs
  fi
}

if [[ $funcstack[1] == _proconsul ]]; then _proconsul "$@"; else compdef _proconsul proconsul; fi`;
}

function fish(all: readonly Choices[]): string {
  const takes = { none: "", path: " -r -F", text: " -x" };
  const rules = all.flatMap(({ command, subcommands, flags, takesFiles }) => {
    const when = (test: string): string => `complete -c proconsul -n ${fishQuote(`__proconsul_${test} ${command}`)}`;
    return [
      ...subcommands.map(({ name, about }) => `${when("after")} -a ${name} -d ${fishQuote(about)}`),
      ...flags.map(({ name, about, value }) => `${when("in")} -o ${name}${takes[value]} -d ${fishQuote(about)}`),
      ...(takesFiles ? [`${when("in")} -F`] : []),
    ];
  });
  return `# fish completion for proconsul
set -g __proconsul_commands ${all.map(({ command }) => fishQuote(command)).join(" ")}

function __proconsul_after
    set -l words proconsul (commandline -opc)[2..]
    test "$words" = "$argv"
end

function __proconsul_in
    set -l name proconsul
    for word in (commandline -opc)[2..]
        contains -- "$name $word" $__proconsul_commands; or break
        set name "$name $word"
    end
    test "$name" = "$argv"
end

complete -c proconsul -f
${rules.join("\n")}`;
}
