// The commands of the store, as held by log entries of kind "command". They are plain encodable data, tagged by `type`.
// The leader puts IDs and times into the command, so apply needs no clock or randomness.
// Verbs follow https://developer.hashicorp.com/consul/api-docs (kv, txn, catalog, session, query, config, coordinate).

import type { CommandDescriptor, Refusal } from "./commands/descriptor.ts";
import type { IdempotencyKey } from "./commands/idempotency.ts";
import * as descriptors from "./commands/list.ts";

type Descriptor = (typeof descriptors)[keyof typeof descriptors];

/** A command without the metadata that the leader adds. */
export type Action = Parameters<Descriptor["apply"]>[1];

/** The commands that change ACL records. */
export type AclAction = Extract<Action, { type: `acl.${string}` }>;

/** A command as the log holds it. */
export type Command = Action & CommandMetadata;

/** Who requested a write (unknown fields are ""), or the reason for an automatic write by the leader. */
export type Author = readonly [accessor: string, address: string, agent: string] | string;

/** One key, or with `recurse` all keys that start with it. */
export interface KeyRange {
  readonly key: string;
  readonly recurse: boolean;
}

/** The metadata that the leader adds to a command. */
interface CommandMetadata {
  /** The leader's clock at proposal, in epoch milliseconds. Version 0.1.0 stored it only if keys are stamped. */
  atMs?: number;
  /** For the journal. The store ignores it. */
  by?: Author;
  /** The keys whose old values the journal must forget. From format 5, kept results forget them too. */
  forget?: KeyRange;
  /** The ID of a forwarded write. Each ID is applied at most once. */
  once?: WriteId;
  /** From format 5, a client's idempotency key. The result's value is then a `KeyedResult`. */
  idempotency?: IdempotencyKey;
}

/**
 * Identifies a forwarded write. `sender` is the process that first sent it, and `number` is its sequence number in that
 * process. `number - behind` is the sequence number of the sender's oldest unfinished write.
 */
export type WriteId = readonly [sender: string, number: number, behind: number];

/** The result of each command that is not refused. */
export type CommandValues = { [D in Descriptor as D["type"]]: Exclude<ReturnType<D["apply"]>, Refusal> };

/** The result of any command that is not refused. */
export type CommandValue = CommandValues[Command["type"]];

/** A command's result, or its refusal. */
export type CommandResult<V = CommandValue> = { ok: true; value: V } | { ok: false; error: Refusal };

/** The descriptors of all commands, by type. */
export const COMMANDS: ReadonlyMap<string, CommandDescriptor<Action, CommandValue>> = new Map(
  Object.values(descriptors).map((descriptor) => [descriptor.type, descriptor]),
);

/** The store's index for a command that would normally get `index`. A migration jumps ahead to Consul's indexes. */
export const indexAfterJump = (index: number, command: Command | null): number =>
  command?.type === "migration.set" || command?.type === "migration.copy" ? Math.max(index, command.minIndex) : index;
