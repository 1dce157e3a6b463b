// What the `acl` commands share: the connection, -format and -meta, and the wording of failures.
import type { AclArea } from "../../../client/api/acl.ts";
import { ClientError } from "../../../client/transport.ts";
import type { FlagSpec } from "../../../config/flag-parser.ts";
import { stringifyJson } from "../../../util/json.ts";
import type { CliCommand, Invocation } from "../../command.ts";
import { CliError, UsageError } from "../../command.ts";
import { errorText } from "../../error-text.ts";
import { formatFlag, wantsJson } from "../../format-flag.ts";
import { readTextOperand } from "../../text-input.ts";

/** A result in both output formats. */
export interface FormattedResult {
  json: unknown;
  /** `meta` adds hashes and Raft indexes. */
  lines(meta: boolean): string[];
  /** Leaves out the blank line that Consul prints after most results. */
  isCompact?: boolean;
  /** The default is 0. */
  exitCode?: number;
}

interface Action<Result> extends Omit<CliCommand, "run"> {
  /** Completes "Failed to" when the agent returns an error. */
  goal: string;
  act(call: Invocation, acl: AclArea): Promise<Result>;
}

/** The -meta flag, whose value is passed to `FormattedResult.lines`. */
export const metaFlag: FlagSpec = { name: "meta", type: "bool", usage: "Also show hashes and Raft indexes." };
/** The -no-merge flag, which `kept` reads. */
export const noMergeFlag: FlagSpec = {
  name: "no-merge",
  type: "bool",
  usage: "Clear the fields that are not given, instead of keeping them.",
};
/** Every kind of record has a description. */
export const descriptionFlag: FlagSpec = { name: "description", type: "string", usage: "A description for people." };

/** A command that does its own printing. `act` may return an exit code. */
export function action({ goal, act, ...command }: Action<number | void>): CliCommand {
  return {
    http: "datacenter",
    ...command,
    async run(call) {
      try {
        return (await act(call, (await call.client()).acl)) ?? 0;
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        throw new CliError(`Failed to ${goal}: ${errorText(error)}`, { cause: error });
      }
    },
  };
}

/** A command that prints its result as text or JSON. */
export function formatted({ act, flags = [], ...command }: Action<FormattedResult>): CliCommand {
  return action({
    ...command,
    flags: [...flags, formatFlag],
    async act(call, acl) {
      // Validate the format before acting. Otherwise a typo would create a token and never print its secret.
      const isJson = wantsJson(call.flags);
      const view = await act(call, acl);
      if (isJson) call.print(stringifyJson(view.json, true));
      else {
        const lines = view.lines(call.flags.bool("meta"));
        if (lines.length > 0) call.print(lines.join("\n") + (view.isCompact ? "" : "\n"));
      }
      return view.exitCode;
    },
  });
}

/** A flag that must be given. @throws UsageError */
export function required({ flags }: Invocation, name: string): string {
  const value = flags.string(name);
  if (value === "") throw new UsageError(`Missing required '-${name}' flag`);
  return value;
}

/** The part of a record that an update starts from: all of it, or nothing with -no-merge. */
export function kept<T>({ flags }: Invocation, current: T): T | undefined {
  return flags.bool("no-merge") ? undefined : current;
}

/** Reads a flag whose value is literal text, "@path" or "-". Undefined if it was not given. */
export async function dataFlag(call: Invocation, name: string): Promise<string | undefined> {
  return call.flags.has(name) ? readTextOperand(call, call.flags.string(name)) : undefined;
}
