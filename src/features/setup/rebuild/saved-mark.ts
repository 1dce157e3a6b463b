// Notes in the store that the recovery file has been saved. Below level 4, the note is the description of a token.
import { tokenHash } from "../../../acl/hash.ts";
import { describedMark, markAccessor } from "../../../state/before-level-4.ts";
import type { Command } from "../../../state/command.ts";
import type { StateStore } from "../../../state/store.ts";
import type { SavedMark } from "../../../state/tables/datacenter-facts.ts";
import { uuid } from "../../../util/bytes.ts";
import type { SigningHost } from "../agent-ca.ts";

/** Null if no file has been saved. */
export const savedMark = (state: StateStore, datacenter: string): SavedMark | null =>
  state.datacenterFacts === null
    ? describedMark(state.aclToken(markAccessor(datacenter)).value)
    : state.datacenterFacts.RecoveryFile;

/** The command that writes the note. */
export function markSaved(state: StateStore, datacenter: string, mark: SavedMark, host: SigningHost): Command {
  if (state.datacenterFacts !== null) return { type: "setup.set-facts", saved: mark };
  const AccessorID = markAccessor(datacenter);
  const before = state.aclToken(AccessorID).value;
  const time = new Date(mark.savedMs).toISOString();
  const fields = {
    Description: `Without rights. Notes that the recovery file was saved at ${time}: ${mark.fingerprint}`,
    Local: true,
  };
  const { SecretID = uuid(host.random(16)), CreateTime = host.wall() } = before ?? {};
  const token = { AccessorID, SecretID, ...fields, CreateTime, Hash: tokenHash(fields) };
  return { type: "acl.token-set", token, isNew: before === null };
}
