// A rotation replaces the gossip key and the client agents' certificates, and perhaps the CA. See ../DESIGN.md.
import { hmac } from "@noble/hashes/hmac.js";
import { sha256 } from "@noble/hashes/sha2.js";
import type { Tags } from "../../../gossip/types.ts";
import type { AgentTrust } from "../../../platform.ts";
import { fold } from "../../../state/row-key.ts";
import { OperationalError } from "../../../types/error.ts";
import { utf8 } from "../../../util/bytes.ts";
import { flag, type Validator, integer, list, nullable, number, record, text } from "../../../util/shape-check.ts";

/** No agent starts a phase before all others were asked to finish the one before. So no call fails. */
export const PHASE = {
  /** Agents accept the new key and the new CA. */
  accept: 0,
  /** They use the new key and a new certificate. */
  use: 1,
  /** Client agents refuse the old ones. They go first, or they would still ask a compromised server that is cut off. */
  clientsDrop: 2,
  serversDrop: 3,
  /** The tokens are gone, so `keyring` and invitations work again. */
  done: 4,
} as const;

/** The member tag with the digest of an agent's machine key. */
export const MACHINE_KEY_TAG = "machine_key";

/** Tells a machine from a later one with its name. */
export const identityOf = (tags: Tags): string => tags[MACHINE_KEY_TAG] ?? tags.id ?? "";

/** How far an agent is. It is no secret. */
export interface RotationProgress {
  /** Counts the rotations. */
  readonly generation: number;
  /** Decides between two rotations that started at the same time. */
  readonly id: string;
  readonly phase: number;
}

/** A machine that may fetch the new secrets. */
export interface Listed {
  readonly node: string;
  readonly machineKey: string;
  readonly isServer: boolean;
  /** The generation that first listed this key. */
  readonly since: number;
  /** When it was last a member, in epoch milliseconds. */
  readonly seenMs: number;
}

/** What every agent keeps. CAs are certificates in PEM. */
export interface Rotation extends RotationProgress {
  /** The datacenter in which it started, and the nodes that it locks out there. */
  readonly datacenter: string;
  readonly nodes: readonly string[];
  /** The `identityOf` each member that was ever locked out, the latest first. */
  readonly banned: readonly string[];
  /** The first one encrypts. */
  readonly gossipKeys: readonly string[];
  readonly authority: string;
  /** The CAs that it replaces, and those that were replaced before. */
  readonly retiring: readonly string[];
  readonly retired: readonly string[];
  /** The generation that certificates needed before. */
  readonly floor: number;
  /** Null on a client agent. */
  readonly server: {
    /** The new CA with its key. */
    readonly pem: string;
    /** The digests of earlier `pem`s, and when they were replaced. A server that was off shows one. */
    readonly earlier: readonly { readonly secret: string; readonly generation: number }[];
    /** The machines of this server's own datacenter. */
    readonly roster: readonly Listed[];
  } | null;
}

/** Whom a rotation leaves out. */
export type Excluded = Pick<Rotation, "datacenter" | "nodes">;

const progressFields = { generation: integer, id: text, phase: integer };
/** Checks a `RotationProgress` from another agent. */
export const progressForm: Validator<RotationProgress> = record<RotationProgress>(progressFields);
/** Checks a `Rotation` from another agent, or from the disk. */
export const rotationForm: Validator<Rotation> = record<Rotation>({
  ...progressFields,
  datacenter: text,
  nodes: list(text),
  banned: list(text),
  gossipKeys: list(text),
  authority: text,
  retiring: list(text),
  retired: list(text),
  floor: integer,
  server: nullable(
    record({
      pem: text,
      earlier: list(record({ secret: text, generation: integer })),
      roster: list(record<Listed>({ node: text, machineKey: text, isServer: flag, since: integer, seenMs: number })),
    }),
  ),
});

/** Leaves out the secrets. Without a rotation, an agent is done with generation 0. */
export function progressOf(rotation: RotationProgress | null): RotationProgress {
  const { generation = 0, id = "", phase = PHASE.done } = rotation ?? {};
  return { generation, id, phase };
}

/** The same rotation, for a server of another datacenter. */
export const withRoster = (rotation: Rotation, roster: readonly Listed[]): Rotation => ({
  ...rotation,
  server: rotation.server && { ...rotation.server, roster },
});

/** True if `a` comes later than `b`. */
export const isAfter = (a: RotationProgress, b: RotationProgress): boolean =>
  a.generation !== b.generation ? a.generation > b.generation : a.id !== b.id ? a.id > b.id : a.phase > b.phase;

/** True once an agent of this role refuses the old key and the old certificates. */
export const hasDropped = ({ phase }: RotationProgress, isServer: boolean): boolean =>
  phase >= (isServer ? PHASE.serversDrop : PHASE.clientsDrop);

/** Whom an agent trusts in the rotation's phase. */
export function trustOf(rotation: Rotation, isServer: boolean): AgentTrust {
  const { authority, retiring, retired, generation, floor } = rotation;
  return hasDropped(rotation, isServer)
    ? { authorities: [authority], retired: [...retiring, ...retired], generation }
    : { authorities: [authority, ...retiring], retired, generation: floor };
}

/** An agent's keyring in the rotation's phase, given its present one. */
export function keysOf(rotation: Rotation, isServer: boolean, present: readonly string[]): readonly string[] {
  const { phase, gossipKeys } = rotation;
  if (hasDropped(rotation, isServer)) return gossipKeys;
  return [...new Set(phase === PHASE.accept ? [...present, ...gossipKeys] : [...gossipKeys, ...present])];
}

/**
 * The earlier CAs that a listed server may show: those that were replaced since it was first listed. Otherwise
 * a compromised server could get its key listed later, and show the CA that it has.
 */
export const earlierFor = ({ since }: Listed, { earlier }: NonNullable<Rotation["server"]>): string[] =>
  earlier.flatMap(({ secret, generation }) => (generation >= since ? [secret] : []));

/** Why `keyring` and invitations must wait, or null. They would give away the new key. */
export const whyClosed = (rotation: RotationProgress | null): string | null =>
  progressOf(rotation).phase === PHASE.done
    ? null
    : 'A lock-out has not finished. Wait for it, or repeat its command: "proconsul doctor" shows the command';

/** A refusal for the state of the datacenter. */
export const conflict = (message: string): OperationalError => new OperationalError("conflict", message);

/** The error of a lock-out that has lost against another. */
export const overtaken = (): OperationalError =>
  conflict("Another lock-out has superseded this one. Wait for it to finish, and repeat the command");

/** True if a list has the name, as the catalog compares names. */
export const isAmong = (nodes: readonly string[], name: string): boolean =>
  nodes.some((node) => fold(node) === fold(name));

/** Shows that the sender of a message knows a secret. */
export const proofOf = (secret: string, message: string): string => hmac(sha256, utf8(secret), utf8(message)).toHex();
