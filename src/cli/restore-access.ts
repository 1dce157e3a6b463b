// A restore can bring back deleted tokens, or revoke current ones. For the commands that restore, this asks the
// datacenter what would happen to its tokens, runs the restore, and puts the outcome into words.
import type { CommandClient } from "../client/command-client.ts";
import { ClientError } from "../client/transport.ts";
import { FrameWriter } from "../codec/snapshot-frame.ts";
import { packSnapshotFile } from "../server/snapshots/pack-snapshot-file.ts";
import type { AccessReport, Restored } from "../types/restore-access.ts";
import { accessOf } from "./access-flag.ts";
import { CliError, type Invocation } from "./command.ts";
import { errorText } from "./error-text.ts";
import { printableLine } from "./escape-control-characters.ts";
import { linksLeftOff } from "./links-left-off.ts";
import { during, PayloadTransfer } from "./transfer.ts";

/**
 * Whether a datacenter has tokens that a restore must take care of. "protected": it has. "open": no token is in force.
 * An error says why the datacenter could not tell.
 */
export type Protection = "protected" | "open" | ClientError;

/**
 * Asks the datacenter whether it has tokens in force. It does so with the dry run of an empty snapshot, so that no
 * large file is sent to an agent that has no dry runs, such as Consul.
 * @throws CliError if `-access` is set, and would be ignored.
 */
export async function protectionOf(call: Invocation, { snapshot }: CommandClient): Promise<Protection> {
  const access = accessOf(call);
  const empty = await packSnapshotFile(new FrameWriter().finish(), 1, 0);
  try {
    return (await snapshot.restoreWith(empty, { access, dryRun: true })).Access === null ? "open" : "protected";
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (access !== undefined) throw new CliError(`Cannot use -access: ${whyUnknown(error)}`, { cause: error });
    return error;
  }
}

const whyUnknown = (error: ClientError): string =>
  error.status === 404 || error.status === 501
    ? "the agent is Consul, whose restores replace all tokens"
    : errorText(error);

/** Prints what a restore of the file would do to access, and returns that. @throws ClientError */
export async function previewAccess(
  call: Invocation,
  { snapshot, transport }: CommandClient,
  protection: Protection,
  file: Uint8Array,
): Promise<AccessReport | null> {
  if (protection === "open")
    call.print("Access: no token is in force here. The snapshot's tokens will apply once ACLs are on.");
  else if (protection !== "protected") call.warn(`Could not check what happens to access: ${whyUnknown(protection)}`);
  if (protection !== "protected") return null;
  const { Access } = await during(new PayloadTransfer(call.io, transport, "Checking access", file.length), (transfer) =>
    transfer.send(file.length, (signal) =>
      snapshot.restoreWith(file, { access: accessOf(call), dryRun: true, force: call.flags.bool("force"), signal }),
    ),
  );
  if (Access !== null) call.print(accessText(Access));
  return Access;
}

/**
 * Restores a file. It uses Proconsul's route, which takes -access and -force, if the datacenter has tokens in force, or
 * has none and -force is set. Otherwise it uses Consul's plain route. @throws ClientError
 */
export async function restoreFile(
  call: Invocation,
  { snapshot, transport }: CommandClient,
  protection: Protection,
  file: Uint8Array,
): Promise<Restored> {
  const force = call.flags.bool("force");
  const restore = async (signal: AbortSignal): Promise<Restored> =>
    protection === "protected" || (force && protection === "open")
      ? snapshot.restoreWith(file, { access: accessOf(call), force, signal })
      : { LeftOut: await snapshot.restore(file, { signal }), Access: null };
  // An interruption may come too late, because the rest of the file may already be in network buffers.
  call.io.interruptNote?.("Interrupted. The restore may still be applied: check the data before you go on.");
  return during(new PayloadTransfer(call.io, transport, "Restoring", file.length), (transfer) =>
    transfer.send(file.length, restore),
  ).finally(() => call.io.interruptNote?.(""));
}

const SUMMARIES: Readonly<Record<AccessReport["Mode"], string>> = {
  keep: "the datacenter's tokens, policies and roles stay as they are.",
  merge: "the datacenter's tokens, policies and roles stay, and the snapshot's are added.",
  replace: "the snapshot's tokens, policies and roles replace the datacenter's.",
  undo: "the tokens, policies and roles that the restore added are removed.",
};

/** A report in words. */
export function accessText(report: AccessReport): string {
  const { Mode, Added, LeftOut, Removed, Stayed, Anonymous, Clashes, LinksLeftOff = [] } = report;
  const lines = [
    Added > 0 &&
      `Tokens that become valid: ${Added}.${Mode === "replace" ? " Any that were deleted since are among them." : ""}`,
    LeftOut > 0 &&
      `Tokens of the snapshot that stay invalid: ${LeftOut}.${Mode === "keep" || Mode === "undo" ? " To bring them back, restore with -access=merge." : ""}`,
    Removed > 0 && `Tokens that are revoked: ${Removed}. To keep them, restore with -access=keep or -access=merge.`,
    Mode === "replace" && Stayed > 0 && `Tokens that stay, because they are yours or an agent's: ${Stayed}.`,
    Anonymous === "snapshot" && "The anonymous token gets the rights that it has in the snapshot.",
    Anonymous === "datacenter" && "The anonymous token keeps its rights, which differ from those in the snapshot.",
    ...Clashes.map((clash) => `A name is taken, so ${printableLine(clash)}.`),
  ];
  const access = [`Access: ${SUMMARIES[Mode]}`, ...lines.filter((line) => line !== false)].join("\n  ");
  return [access, ...linksLeftOff(LinksLeftOff)].join("\n");
}
