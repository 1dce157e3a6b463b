// The commands that write invitations. An invitation is a secret with which a limited number of machines may join, and
// get their tokens. A use is spent in the same entry that creates its tokens, so no failure can separate the two.

import type { StoredToken } from "../../types/acl.ts";
import type { Invitation } from "../../types/invitation.ts";
import type { Unindexed } from "../../types/records.ts";
import { quote } from "../../util/quote.ts";
import { integer, list, text } from "../../util/shape-check.ts";
import { tokenSet } from "../acl/tokens.ts";
import { type CommandDescriptor, isRefusal, type Refusal } from "./descriptor.ts";
import { fold, isKeyPart } from "../row-key.ts";
import { aclTokenForm } from "../tables/acl-tokens.ts";
import { invitationForm } from "../tables/invitations.ts";
import type { Transaction } from "./in-progress.ts";

const INVITATIONS_MAX = 256;
/** An expired invitation stays this long, so that its uses can be looked up. */
const KEPT_MS = 30 * 24 * 3_600_000;
/** A machine that has joined holds its name this long, so that it can start and enter the catalog. */
export const NAME_HELD_MS: number = 3_600_000;

/** Stores an invitation, and deletes those that expired long ago. */
export const invitationCreateCommand: CommandDescriptor<
  { type: "invitation.create"; invitation: Unindexed<Invitation> },
  true
> = {
  type: "invitation.create",
  formatVersion: 3,
  metric: ["invitation", "create"],
  fields: { invitation: invitationForm },
  apply(tx, { invitation }) {
    const { invitations } = tx.tables;
    const key = fold(invitation.ID);
    if (!isKeyPart(key) || invitations.records.has(key))
      return { code: "refused", message: "The invitation's ID is invalid or in use" };
    const expired = invitations.all().filter(({ ExpirationTime }) => ExpirationTime <= invitation.CreateTime);
    for (const before of expired.sort((a, b) => a.ExpirationTime - b.ExpirationTime))
      if (before.ExpirationTime + KEPT_MS <= invitation.CreateTime || invitations.records.size >= INVITATIONS_MAX)
        tx.write({ table: "invitations", key: fold(before.ID), before, after: null });
    if (invitations.records.size >= INVITATIONS_MAX)
      return { code: "conflict", message: `There are ${INVITATIONS_MAX} valid invitations already: delete one first` };
    tx.write({
      table: "invitations",
      key,
      before: null,
      after: { ...invitation, CreateIndex: tx.index, ModifyIndex: tx.index },
    });
    return true;
  },
};

/** Deletes an invitation. The tokens that it gave out stay. */
export const invitationDeleteCommand: CommandDescriptor<{ type: "invitation.delete"; id: string }, true> = {
  type: "invitation.delete",
  formatVersion: 3,
  metric: ["invitation", "delete"],
  fields: { id: text },
  apply(tx, { id }) {
    const before = tx.tables.invitations.records.get(fold(id));
    if (before === undefined) return noInvitation(id);
    tx.write({ table: "invitations", key: fold(id), before, after: null });
    return true;
  },
};

/** The refusal to delete an invitation that does not exist. */
export const noInvitation = (id: string): Refusal => ({
  code: "not-found",
  message: `There is no invitation ${quote(id)}`,
});

/** A machine that shows an invitation. */
export interface InvitedMachine {
  node: string;
  keyHash: string;
  nowMs: number;
}

/** What `admission` reads of the store. */
export interface Admitting {
  readonly invitations: readonly Invitation[];
  hasNode(name: string): boolean;
}

/** Returns the accessors of the machine's earlier use, null if it may spend a new one, or why it may not. */
export function admission(
  invitation: Invitation | null,
  { node, keyHash, nowMs }: InvitedMachine,
  store: Admitting,
): readonly string[] | Refusal | null {
  const invalid = (why: string): Refusal => ({ code: "permission-denied", message: why });
  if (invitation === null) return invalid("the invitation is unknown");
  const { ID, ExpirationTime, UsedBy, Uses, Node, Datacenter } = invitation;
  if (nowMs >= ExpirationTime) return invalid(`invitation ${ID} has expired`);
  const earlier = UsedBy.find((use) => use.KeyHash === keyHash && use.Node === node);
  if (earlier !== undefined) return earlier.Tokens;
  if (UsedBy.length >= Uses) return invalid(`invitation ${ID} is used up`);
  if (Node !== "" && Node !== node)
    return { code: "conflict", message: `The invitation is for the node ${quote(Node)}: set -node` };
  // The names of a new datacenter are its own.
  if (Datacenter !== "") {
    const isCreated = store.invitations.some((other) => other.Datacenter === Datacenter && other.UsedBy.length > 0);
    const message = `Another invitation has founded ${quote(Datacenter)}. If that server is gone, delete that invitation`;
    return isCreated ? { code: "conflict", message } : null;
  }
  if (!store.hasNode(node) && !store.invitations.some((other) => holdsName(other, node, nowMs))) return null;
  return { code: "conflict", message: `The node name ${quote(node)} is taken: choose another with -node` };
}

/** True if a machine has just joined under this name with the invitation. */
export const holdsName = ({ Datacenter, UsedBy }: Invitation, node: string, nowMs: number): boolean =>
  Datacenter === "" && UsedBy.some((use) => fold(use.Node) === fold(node) && nowMs < use.Time + NAME_HELD_MS);

interface InvitationUseCommand extends InvitedMachine {
  type: "invitation.use";
  secretHash: string;
  tokens: readonly Unindexed<StoredToken>[];
}

/** Spends one use and creates the tokens. The result is their accessors, or those of the same machine's earlier use. */
export const invitationUseCommand: CommandDescriptor<InvitationUseCommand, readonly string[]> = {
  type: "invitation.use",
  formatVersion: 3,
  metric: ["invitation", "use"],
  fields: { secretHash: text, node: text, keyHash: text, nowMs: integer, tokens: list(aclTokenForm) },
  apply(tx, command) {
    const store = admitting(tx);
    const before = store.invitations.find(({ SecretHash }) => SecretHash === command.secretHash) ?? null;
    const decided = admission(before, command, store);
    if (decided !== null || before === null) return decided ?? [];
    for (const token of command.tokens) {
      const outcome = tokenSet(tx, token, true);
      if (isRefusal(outcome)) return outcome;
    }
    const Tokens = command.tokens.map(({ AccessorID }) => AccessorID);
    const use = { Node: command.node, Time: command.nowMs, KeyHash: command.keyHash, Tokens };
    const after = { ...before, UsedBy: [...before.UsedBy, use], ModifyIndex: tx.index };
    tx.write({ table: "invitations", key: fold(before.ID), before, after });
    return Tokens;
  },
};

const admitting = ({ tables }: Transaction): Admitting => ({
  invitations: tables.invitations.all(),
  hasNode: (name) => tables.nodes.records.has(fold(name)),
});
