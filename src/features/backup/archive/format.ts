// The objects of an archive and their names. A run is what one leader writes from one starting point: perhaps a
// snapshot, in parts, and then the log, in pieces. A timeline is the history of one datacenter, under a random id that
// a rebuilt datacenter does not share. Later versions must keep reading this format: see ../DESIGN.md.
import { OperationalError } from "../../../types/error.ts";

/** The state after one entry of the log. */
export interface LogPosition {
  readonly logIndex: number;
  readonly term: number;
  /** The store's index, which is ahead of the log's after a restore. If there is no hash, this is a lower bound. */
  readonly index: number;
  /** The state hash, or "" if the writer no longer knew it. */
  readonly hash: string;
  readonly atMs: number;
}

/** A place in a run: after its first `pieces` pieces. */
export interface RunOffset {
  readonly run: number;
  readonly pieces: number;
  /** The checksum of the last of these pieces, or of the run's record if there is none. */
  readonly digest: string;
}

/** The record that starts a run. A run has one writer, an optional snapshot, and the log from there on. */
export interface RunRecord {
  readonly number: number;
  /** Random, so that no two runs share an object name. */
  readonly id: string;
  readonly timeline: string;
  /** The timeline from which this one was restored, or "". */
  readonly origin: string;
  /** The term in which the writer led. */
  readonly term: number;
  readonly start: LogPosition;
  /** The place from which the log continues. Null after a gap or a restore. */
  readonly parent: RunOffset | null;
  /**
   * After a gap, it tells for which times the end of the previous run is still the right state. Version 0.2.0 did not
   * write it.
   */
  readonly quiet?: Quiet;
}

/** The store had no write after an entry of the log, until a restore or else until the start of a run. */
export interface Quiet {
  readonly afterLogIndex: number;
  readonly untilMs: number;
}

/** The earliest time to which a clock went back, and the latest from which it did. Null if it never went back. */
export type SetBack = readonly [toMs: number, fromMs: number] | null;

/** A recent end of a timeline's log. If fewer pieces are found than it names, the log has lost its end. */
export interface Head extends Pick<RunOffset, "run" | "pieces"> {
  /** The id of the run. */
  readonly id: string;
}

/** The header of a piece of the log. Its body is a list of encoded commands, which are empty for other entries. */
export interface PieceHeader {
  /** The checksum of the object before it in the run. */
  readonly previous: string;
  readonly end: LogPosition;
  /** The stored size of the run's earlier pieces. */
  readonly bytesBefore: number;
  /** Covers the run up to the end of this piece. Version 0.2.0 did not write it. */
  readonly setBack?: SetBack;
}

/** Completes a snapshot. It is written after the parts, whose bodies are lists of encoded snapshot records. */
export interface Manifest {
  readonly parts: number;
  readonly bytes: number;
}

/** The result of proving a run's snapshot, that is, of a test restore that compares the state hash. */
export interface Proof {
  readonly atMs: number;
  /** True if the log was replayed from the previous snapshot to this one. */
  readonly coversLog: boolean;
  /** What is damaged, or "". */
  readonly damage: string;
}

/** The runs that have expired. */
export interface Expired {
  /** Sorted, inclusive ranges of run numbers. */
  readonly ranges: readonly (readonly [number, number])[];
  /** Those among them that may still have objects. */
  readonly deleting: readonly number[];
}

/** Holds the number of a recent run. Readers look for later ones. */
export const LATEST = "latest";
/** Holds an `Expired`. */
export const EXPIRED = "expired";

const padded = (number: number): string => String(number).padStart(6, "0");

/** What the names of a run's objects are made of. */
export type RunFolder = Pick<RunRecord, "timeline" | "number" | "id">;

/** The folder of a run, without a slash at the end. */
export const folderOf = (run: RunFolder): string => `${run.timeline}/${padded(run.number)}-${run.id}`;
/** The name of a `Head`. */
export const headName = (timeline: string): string => `${timeline}/head`;
/** Holds the number of the newest run of another timeline that this timeline's leader has seen. */
export const seenName = (timeline: string): string => `${timeline}/seen`;

/** The name of a `RunRecord`. */
export const runName = (number: number): string => `runs/${padded(number)}`;
/** The name of a piece of the log. */
export const pieceName = (run: RunRecord, piece: number): string => `${folderOf(run)}/log-${padded(piece)}`;
/** The name of a part of a snapshot. */
export const partName = (run: RunRecord, part: number): string => `${folderOf(run)}/snapshot-${padded(part)}`;
/** The name of a `Manifest`. */
export const manifestName = (run: RunRecord): string => `${folderOf(run)}/snapshot`;
/** The name of a `Proof`. */
export const proofName = (run: RunRecord): string => `${folderOf(run)}/proof`;

/** An object is missing or has the wrong content. Unlike with a failed request, trying again does not help. */
export class ArchiveDamaged extends OperationalError {
  /** The last index that replayed correctly, or null. */
  intactIndex: number | null = null;

  constructor(object: string, flaw: string, verdict = "the archive is damaged") {
    super("storage-failed", `${verdict}: ${object} ${flaw}`);
  }
}

/** Returns an error that reports damage, and throws any other. */
export function asDamage(error: unknown): ArchiveDamaged {
  if (error instanceof ArchiveDamaged) return error;
  throw error;
}
