// The flags that the commands of this folder share, and their limits.
import { UsageError } from "../../cli/command.ts";
import type { FlagSpec, FlagValues } from "../../config/flag-parser.ts";
import { formatDuration, nsPerMs } from "../../util/duration.ts";
import { forShell } from "../../util/shell-word.ts";

const DAY_MS = 86_400_000;

/** A flag that takes a duration. */
export const durationFlag = (name: string, usage: string): FlagSpec => ({
  name,
  type: "duration",
  placeholder: "duration",
  usage,
});

/** Replaces the time that `graceOf` derives. */
export const graceFlag: FlagSpec = durationFlag(
  "grace",
  "How long callers get to notice that the instance has left. The default is 1s more than the service's DNS TTL, and at least 6s, for the caches of edge clients.",
);

/** Such as "6s". */
export const durationText = (ms: number): string => formatDuration(Math.round(ms) * nsPerMs);

/** A duration in milliseconds, or undefined without the flag. @throws UsageError */
export function msOf(flags: FlagValues, name: string, minMs = 0): number | undefined {
  if (!flags.has(name)) return undefined;
  const ms = flags.number(name) / nsPerMs;
  if (ms < minMs || ms > DAY_MS) throw new UsageError(`-${name} must be between ${durationText(minMs)} and 24h`);
  return ms;
}

/** A text, or undefined without the flag. @throws UsageError if it is empty, as an unset shell variable is */
export function textOf(flags: FlagValues, name: string): string | undefined {
  if (!flags.has(name)) return undefined;
  if (flags.string(name) === "") throw new UsageError(`-${name} is empty`);
  return flags.string(name);
}

/** @throws UsageError for -datacenter, which would read one catalog about the instances of another. */
export function requireOwnDatacenter(flags: FlagValues): void {
  if (flags.string("datacenter") !== "")
    throw new UsageError("The instance is in its agent's datacenter. Leave out -datacenter, or ask another agent");
}

/** The command that brings a drained instance back, for people to paste. */
export const endDrainCommand = (id: string): string => `proconsul services drain -end -id=${forShell(id)}`;
