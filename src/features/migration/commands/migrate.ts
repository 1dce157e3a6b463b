// `migrate` moves a running datacenter from Consul to Proconsul, and back. Consul has no such command.
import { CliError, type CliCommand } from "../../../cli/command.ts";
import { failed } from "../../../cli/error-text.ts";
import { printableLine } from "../../../cli/escape-control-characters.ts";
import { columns } from "../../../cli/table.ts";
import type { MigrationOutcome, MigrationPhase, MigrationStatus, MigrationStep } from "../../../types/migration.ts";
import { duringStep } from "./step-progress.ts";

const PHASES: Record<MigrationPhase, string> = {
  none: 'no migration has started. Begin with "proconsul migrate check".',
  copy: "Consul is the source of truth. This datacenter is a read-only copy.",
  front: "Consul is the source of truth. Agents pass their requests to it.",
  switching: "writes are held while the source of truth moves to Proconsul.",
  lead: 'Proconsul is the source of truth. "proconsul migrate back" returns to Consul.',
  returning: "writes are held while the source of truth moves back to Consul.",
  done: "the migration has ended. Consul's servers can be stopped.",
};

const SHOW = { name: "show", type: "bool", usage: "List the machines that have not moved, and stray writes." } as const;
const TIMEOUT = {
  name: "timeout",
  type: "string",
  usage: "Give up after holding writes for this long, from 1s to 2m. The default is 15s.",
} as const;

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

function statusText(status: MigrationStatus, isDetailed: boolean): string {
  const { Phase, Moved, Unmoved, CopyAgeMs, StrayWrites, LeftOut, Errors } = status;
  const lines = [`Phase ${Phase}: ${PHASES[Phase]}`];
  if (Phase === "none" || Phase === "done") return lines.join("\n");
  const hint = isDetailed ? "" : " (-show lists them)";
  if (Phase === "copy" || Phase === "front")
    lines.push(CopyAgeMs === null ? "The first copy is not complete." : `The copy is ${seconds(CopyAgeMs)} old.`);
  lines.push(`Machines moved: ${Moved}. Still on Consul: ${Unmoved.length}${Unmoved.length > 0 ? hint : ""}.`);
  if (isDetailed && Unmoved.length > 0)
    lines.push(columns([["Node", "Locks"], ...Unmoved.map(({ Node, Locks }) => [Node, String(Locks)])]));
  if (StrayWrites.length > 0) lines.push(`Stray writes to Consul since the switch: ${StrayWrites.length}${hint}.`);
  if (isDetailed) lines.push(...StrayWrites.map((write) => `  ${printableLine(write)}`));
  return [...lines, ...LeftOut.map((line) => `Not copied: ${line}`), ...Errors.map((line) => `Error: ${line}`)].join(
    "\n",
  );
}

function outcomeText({ Obstacles, HeldMs, Keys, Locks }: MigrationOutcome): string {
  const held = HeldMs > 0 ? ` Writes were held for ${seconds(HeldMs)}.` : "";
  return [...Obstacles.map((line) => `Ignored: ${line}.`), `Keys: ${Keys}. Locks: ${Locks}.${held}`].join("\n");
}

function dryRunVerdict(outcome: MigrationOutcome, ignore: readonly string[]): { text: string; isBlocked: boolean } {
  const checks = outcome.Obstacles.map((_, at) => outcome.Checks?.[at] ?? "");
  const lines = outcome.Obstacles.map((why, at) => `${ignore.includes(checks[at]!) ? "Ignored" : "Blocked"}: ${why}.`);
  const isBlocked = checks.some((check) => !ignore.includes(check));
  const flag = checks.includes("") ? "-force" : `-ignore=${[...new Set(checks)].join()}`;
  lines.push(
    `This was a dry run: the step ${isBlocked ? `is blocked. Fix that first. Overriding it needs ${flag}` : "can proceed"}.`,
  );
  return { text: lines.join("\n"), isBlocked };
}

const status: CliCommand = {
  name: "migrate status",
  synopsis: "Shows the phase and the progress of the migration",
  flags: [SHOW, { name: "format", type: "string", usage: 'The output format: "pretty" or "json".' }],
  http: "datacenter",
  async run(call) {
    const format = call.flags.string("format") || "pretty";
    if (format !== "pretty" && format !== "json") throw new CliError('Invalid -format: use "pretty" or "json"');
    const { operator } = await call.client();
    const found = await operator.migration().catch(failed("Error reading the status of the migration"));
    call.print(format === "json" ? JSON.stringify(found, null, 4) : statusText(found, call.flags.bool("show")));
    return 0;
  },
};

function stepCommand(step: MigrationStep, synopsis: string, help: string): CliCommand {
  const holds = step === "switch" || step === "back";
  return {
    name: `migrate ${step}`,
    synopsis,
    help,
    flags: [
      { name: "dry-run", type: "bool", usage: "Only run the safety checks. Exit with 1 if one fails." },
      {
        name: "ignore",
        type: "strings",
        placeholder: "check",
        usage: "Proceed even if this safety check fails. A refusal names its checks. May be repeated.",
      },
      { name: "force", type: "bool", usage: "Proceed whichever safety checks fail. Prefer -ignore." },
      SHOW,
      ...(holds ? [TIMEOUT] : []),
    ],
    http: "datacenter",
    async run(call) {
      const { flags } = call;
      const dryRun = flags.bool("dry-run");
      const ignore = flags.strings("ignore").flatMap((names) => names.split(","));
      const options = { dryRun, force: flags.bool("force"), ignore, timeout: holds ? flags.string("timeout") : "" };
      const { operator, transport } = await call.client();
      const outcome = await duringStep(call.io, transport, () => operator.migrate(step, options)).catch(
        failed(`Error in migrate ${step}`),
      );
      if (!dryRun) call.print(outcomeText(outcome));
      call.print(statusText(outcome, flags.bool("show")));
      if (!dryRun) return 0;
      const { text, isBlocked } = dryRunVerdict(outcome, ignore);
      call.print(text);
      return isBlocked ? 1 : 0;
    },
  };
}

/** The `migrate` commands. */
export const migrateCommands: readonly CliCommand[] = [
  { name: "migrate", synopsis: "Moves a running datacenter from Consul, and back" },
  status,
  stepCommand(
    "copy",
    "Makes this datacenter a read-only copy of Consul",
    `The servers read Consul's snapshot now, and then periodically. They find Consul
through the "migration" block in their configuration. The copy replaces all
data and ACL tokens here. Run the command again to refresh it.`,
  ),
  stepCommand(
    "front",
    "Starts passing requests to Consul",
    `Consul stays the source of truth. Machines can now move to Proconsul one at a
time, and both sides see the same keys, locks and services.`,
  ),
  stepCommand(
    "switch",
    "Makes Proconsul the source of truth",
    `Writes are held while the last changes are copied. Clients keep their sessions,
locks and indexes. If the copy fails, Consul stays the source of truth.`,
  ),
  stepCommand(
    "back",
    "Makes Consul the source of truth again",
    `Writes are held while Consul restores the current state, which is then read
back and compared. If that fails, Proconsul stays the source of truth.`,
  ),
  stepCommand(
    "finish",
    "Ends the migration",
    `The servers stop contacting Consul, and "migrate back" no longer works.
Before the switch, -ignore=last-copy makes the last copy the source of truth.`,
  ),
];
