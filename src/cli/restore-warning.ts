// What replication will do to a restore. A restore replaces the state of one datacenter, and must not overwrite what
// the others hold: one that is rebuilt from a backup needs their newer data. So replicated data comes back from them.
import type { CommandClient } from "../client/command-client.ts";
import { ClientError } from "../client/transport.ts";
import type { ReplicationLinkStatus } from "../client/types.ts";
import { forShell } from "../util/shell-word.ts";
import type { Invocation } from "./command.ts";
import { errorText } from "./error-text.ts";
import { printableLine } from "./escape-control-characters.ts";
import { hint } from "./shell-hints.ts";

/** The key prefixes that are replicated in both directions. */
export type SharedPrefixes = readonly string[];

/**
 * Warns about the parts of a restore that replication will undo, and says what to do. Call it before the user is asked
 * to confirm.
 */
export async function warnOfReplication(call: Invocation, { operator }: CommandClient): Promise<SharedPrefixes> {
  let links: readonly ReplicationLinkStatus[];
  try {
    links = (await operator.replication()).Links;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    // Consul has no such route.
    if (error.status !== 404)
      call.warn(`Could not check whether another datacenter will undo part of this restore: ${errorText(error)}`);
    return [];
  }
  const shared = [...new Set(links.flatMap(({ Mode, Prefix = "" }) => (Mode === "two-way" ? [Prefix] : [])))];
  const lines = [...links.flatMap(copiedLine), ...shared.flatMap((prefix) => sharedLines(call, prefix, links))];
  if (lines.length > 0) call.warn(["Replication will overwrite part of this restore:", ...lines].join("\n  "));
  return shared;
}

/** Prints the commands that carry the restored keys to the other datacenters. Call it after the restore. */
export async function adviseAfterRestore(
  call: Invocation,
  { history }: CommandClient,
  shared: SharedPrefixes,
): Promise<void> {
  if (shared.length === 0) return;
  let index: number | undefined;
  try {
    index = (await history.all({ kinds: ["restore"], limit: 1 })).value.Rows[0]?.Index;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
  }
  const lines =
    index === undefined
      ? [
          'The journal does not show this restore, so write the keys again yourself. "snapshot decode" prints those of a file.',
        ]
      : [
          'To keep the restored keys in all datacenters, wait until "operator replication" shows "following", and run:',
          ...shared.map((prefix) => hint(call.io.env, undoCommand(prefix, String(index)))),
        ];
  call.warn(["Replication now brings back the newer versions of two-way keys.", ...lines].join("\n"));
}

function copiedLine({ ReplicationType, SourceDatacenter, Mode, ToPrefix = "" }: ReplicationLinkStatus): string[] {
  const line = (what: string): string[] => [
    `${what} are copied from ${SourceDatacenter} again. To restore them, restore or change them there.`,
  ];
  if (ReplicationType === "config-entries") return line("Configuration entries");
  if (ReplicationType === "acl") return line("Policies, roles and global tokens");
  return Mode === "one-way" ? line(`The keys under ${forShell(printableLine(ToPrefix))}`) : [];
}

function sharedLines({ io }: Invocation, prefix: string, links: readonly ReplicationLinkStatus[]): string[] {
  const from = links.filter(({ Mode, Prefix }) => Mode === "two-way" && Prefix === prefix);
  return [
    `The keys under ${forShell(printableLine(prefix))} get their newer versions back from ${from.map((link) => link.SourceDatacenter).join(" and ")}.`,
    `  To restore them in all datacenters, run this afterwards: ${hint(io.env, undoCommand(prefix, "<index of the restore>")).trimStart()}`,
  ];
}

const undoCommand = (prefix: string, at: string): string =>
  `proconsul undo -at=${at} -recurse kv ${forShell(printableLine(prefix))}`;
