// Rewrites a snapshot on its way into a restore, so that it has the access (tokens, policies and the like) that the
// datacenter is to have afterwards. Restored as it is, a snapshot would bring back deleted tokens and drop new ones.
// Only the leader does this. The log gets an ordinary snapshot, which all servers apply alike, and there is no moment
// at which the snapshot's own access counts.
import { ANONYMOUS_ACCESSOR_ID } from "../../acl/builtin.ts";
import { FrameReader } from "../../codec/snapshot-frame.ts";
import { decode } from "../../codec/value.ts";
import { pacer, STEP_BYTES } from "../../host/async-turns.ts";
import type { Timers } from "../../host/timers.ts";
import {
  ACCESS_TABLES,
  accessAfterRestore,
  type AccessRequest,
  type AccessRows,
  accessRows,
  type AccessTable,
  tokensKeptOnReplace,
  type PassedTokens,
  replaces,
} from "../../state/acl/access-after-restore.ts";
import { sameData } from "../../state/deep-equal.ts";
import { checkSnapshotRecord } from "../../state/record-form.ts";
import { TABLE_BY_NAME } from "../../state/schema.ts";
import type { SnapshotRecord } from "../../state/snapshot.ts";
import { StateHash } from "../../state/state-hash.ts";
import type { StateStore } from "../../state/store.ts";
import { wholeOf } from "../../state/topic.ts";
import type { StoredToken } from "../../types/acl.ts";
import { OperationalError } from "../../types/error.ts";
import type { AccessReport } from "../../types/restore-access.ts";
import { type Chunks, slicesOf } from "../../util/chunks.ts";
import type { AccessHold } from "./access-hold.ts";

type Header = Extract<SnapshotRecord, { table: "header" }>;
type End = Extract<SnapshotRecord, { table: "end" }>;

/** The leader that restores. */
export interface RewriteHost {
  readonly state: StateStore;
  readonly leading: boolean;
  readonly raft: { readonly term: number };
  readonly accessHold: AccessHold;
}

/** True for a row of one of the tables that decide who gets in. */
export const isAccessRecord = (record: SnapshotRecord): record is Extract<SnapshotRecord, { table: AccessTable }> =>
  (ACCESS_TABLES as readonly string[]).includes(record?.table);

const interrupted = (): OperationalError =>
  new OperationalError("refused", "the restore was interrupted: try again", { subcode: "restore-interrupted" });

/** Takes the records of one snapshot in order. */
export class AccessRewrite {
  /** Set by `finish`. */
  report: AccessReport | null = null;
  readonly #host: RewriteHost;
  readonly #request: AccessRequest;
  /** The snapshot's own access rows, held back until `finish` decides which of them stay. */
  readonly #theirs: AccessRows = accessRows();
  /** Counts the tokens that went into the restore without being held back. Null if all are held back. */
  readonly #passed: PassedTokens | null;
  readonly #term: number;
  #header: Header | null = null;
  #end: End | null = null;

  /** @param savesMemory lets most tokens pass at once, for a server that could not hold them all. */
  constructor(host: RewriteHost, request: AccessRequest, savesMemory: boolean) {
    this.#host = host;
    this.#request = request;
    this.#term = host.raft.term;
    this.#passed =
      savesMemory && replaces(request)
        ? { known: 0, unknown: 0, lasting: tokensKeptOnReplace(host.state, request) }
        : null;
  }

  /** Returns what takes the place of a valid record, or null if that is decided at the end. */
  take(record: SnapshotRecord): SnapshotRecord | null {
    // A record after the end is passed on, so that the code that loads the snapshot reports the damage.
    if (this.#end !== null) return record;
    if (record.table === "header")
      return (this.#header = { ...record, version: Math.max(record.version, this.#host.state.formatVersion) });
    if (record.table === "end") this.#end = record;
    else if (!isAccessRecord(record) || (record.table === "aclTokens" && this.#passes(record.record))) return record;
    else {
      const rows: Map<string, object> = this.#theirs[record.table];
      rows.set(TABLE_BY_NAME.get(record.table)!.key(record.record), record.record);
    }
    return null;
  }

  /** What the restore would do now. */
  preview(): AccessReport {
    return accessAfterRestore(this.#host.state, this.#theirs, this.#request, this.#passed).report;
  }

  /** The last records. From here on, changes to access wait until `end`. */
  async finish(): Promise<SnapshotRecord[]> {
    const header = this.#header;
    const end = this.#end;
    if (header === null || end === null) return [];
    await this.#host.accessHold.begin();
    this.check();
    const { state } = this.#host;
    if (state.formatVersion > header.version) throw interrupted();
    const { rows, report } = accessAfterRestore(state, this.#theirs, this.#request, this.#passed);
    this.report = report;
    const records: SnapshotRecord[] = [];
    const topics = new Set<string>();
    const hash = new StateHash();
    hash.load(end.hash);
    let count = end.records;
    for (const name of ACCESS_TABLES) {
      const table = TABLE_BY_NAME.get(name)!;
      for (const key of new Set([...this.#theirs[name].keys(), ...rows[name].keys()])) {
        const before = this.#theirs[name].get(key) ?? null;
        const after = rows[name].get(key) ?? null;
        if (after !== null) records.push({ table: name, record: after } as SnapshotRecord);
        if (sameData(before, after)) continue;
        if (before !== null) hash.subtract(name, key, before, table.hash);
        if (after !== null) hash.add(name, key, after, table.hash);
        count += Number(after !== null) - Number(before !== null);
        for (const topic of table.topics({ key, before, after })) topics.add(wholeOf(topic));
      }
    }
    // A later record of a topic replaces the earlier one.
    const index = Math.max(header.index, state.lastIndex);
    for (const topic of topics) records.push({ table: "topics", topic, index });
    records.push({ table: "end", records: count + topics.size, hash: hash.toString() });
    return records;
  }

  /** Called when the restore is over, whatever its outcome. */
  end(): void {
    this.#host.accessHold.end();
  }

  /** @throws OperationalError if another leader may have changed access since this rewrite began. */
  check(): void {
    if (!this.#host.leading || this.#host.raft.term !== this.#term) throw interrupted();
  }

  /** True if this token of the snapshot need not be held back, because it clashes with no token that is to be kept. */
  #passes({ AccessorID, SecretID }: StoredToken): boolean {
    const passed = this.#passed;
    if (passed === null || AccessorID === ANONYMOUS_ACCESSOR_ID) return false;
    const { state } = this.#host;
    const twin = state.aclTokenBySecret(SecretID).value;
    if ([AccessorID, twin?.AccessorID ?? ""].some((id) => passed.lasting.has(id.toLowerCase()))) return false;
    passed[twin === null ? "unknown" : "known"]++;
    return true;
  }
}

/**
 * Yields each frame of a snapshot, its decoded items, and the position of the first record among them. That is 1 in the
 * first frame, which begins with the log position.
 */
export async function* batchesOf(
  timers: Timers,
  snapshot: Chunks,
  reader: FrameReader,
): AsyncGenerator<[Uint8Array, SnapshotRecord[], number]> {
  const pace = pacer(timers);
  let from = 1;
  for await (const slice of slicesOf(snapshot, STEP_BYTES)) {
    for (const frame of reader.push(slice)) {
      const batch = decode(frame, { lasting: true });
      if (!Array.isArray(batch)) throw new OperationalError("invalid-request", "the snapshot is damaged");
      yield [frame, batch as SnapshotRecord[], from];
      from = 0;
    }
    await pace(slice.length);
  }
  reader.finish();
}

/** Says what a restore of the snapshot would do to access. @throws OperationalError if it is damaged. */
export async function previewAccess(timers: Timers, snapshot: Chunks, rewrite: AccessRewrite): Promise<AccessReport> {
  for await (const [, batch, from] of batchesOf(timers, snapshot, new FrameReader()))
    for (const record of batch.slice(from).filter(isAccessRecord)) {
      checkSnapshotRecord(record);
      rewrite.take(record);
    }
  return rewrite.preview();
}
