// Reads and writes ACL records. Their API has no compare-and-set, so each write first reads the record again.
import { signal } from "@preact/signals";
import type { AclPreview } from "../../src/types/acl-preview.ts";
import { errorMeans } from "../../src/types/error-phrases.ts";
import { changedFields, editable, withLifetimes } from "../model/acl-edits.ts";
import { type AclRecord, idOf } from "../model/acl-records.ts";
import { GRANT_NOUNS, type AclRecordKind, NOUNS } from "../model/acl-words.ts";
import { agent, api, get, inTime, put, statusOf } from "./agent.ts";

/** The secret of the token that was just created, until its view takes it. */
export const newSecret = signal<{ id: string; secret: string } | null>(null);

/** A write was not sent, because the record is no longer what the reader saw. */
export class Changed extends Error {
  readonly current: AclRecord;
  constructor(kind: AclRecordKind, current: AclRecord) {
    super(`Someone else has changed this ${NOUNS[kind]}. Nothing was written.`);
    this.current = current;
  }
}

const singularOf = (kind: AclRecordKind): string => NOUNS[kind].replace(" ", "-");
const pathOf = (kind: AclRecordKind, id = ""): string => `acl/${singularOf(kind)}${id && `/${encodeURIComponent(id)}`}`;

/** Consul lacks the page's routes. */
export const isUnsupported = (error: unknown): boolean => [404, 405].includes(statusOf(error));

/** The primary datacenter, or "" if it is this one. */
export const readPrimary = async (): Promise<string> =>
  (await get<{ SourceDatacenter?: string }>("acl/replication")).SourceDatacenter ?? "";

/** Whether the primary datacenter has the original of a record. */
export const isGlobal = (kind: AclRecordKind, record: AclRecord | null): boolean =>
  kind === "policies" || kind === "roles" || (kind === "tokens" && !record?.Local);

async function readIn(kind: AclRecordKind, id: string, datacenter?: string): Promise<AclRecord | null> {
  try {
    const { value } = await api.read<object | null>(pathOf(kind, id), { ...inTime(), datacenter }, {}, null);
    return value && editable(value);
  } catch (error) {
    // A missing token is a 403, like a wrong one in the request.
    if (kind === "tokens" && errorMeans(error, "no-such-token")) return null;
    throw error;
  }
}

/**
 * Reads a record without its secret. Null if there is none. A secondary's copy may lag, so the primary is asked if the
 * copy is missing, or if `isForWrite`.
 */
export async function readRecord(kind: AclRecordKind, id: string, isForWrite = false): Promise<AclRecord | null> {
  const copy = await readIn(kind, id);
  const primary = isGlobal(kind, copy) && (isForWrite || copy === null) ? await readPrimary() : "";
  if (primary === "") return copy;
  const original = await readIn(kind, id, primary);
  return original?.Local ? null : original;
}

/** Some records of a kind. `matching` is set if the server has applied the filter. */
export interface RecordListing {
  readonly rows: AclRecord[];
  readonly total: number;
  readonly matching?: number;
}

/** Lists records. `words` filters tokens, of which there may be too many to download. */
export async function readList(kind: AclRecordKind, words = ""): Promise<RecordListing> {
  if (kind === "tokens" && !agent.value?.isConsul)
    try {
      const found = await get<{ Tokens: AclRecord[]; Total: number; Matching: number }>("internal/ui/acl-tokens", {
        words,
      });
      return { rows: found.Tokens, total: found.Total, matching: found.Matching };
    } catch (error) {
      if (!isUnsupported(error)) throw error;
    }
  const rows = ((await get<object[] | null>(`acl/${kind}`)) ?? []).map(editable);
  return { rows, total: rows.length };
}

/** Asks what saving `draft` would do, or deleting the record if `draft` is null. */
export function readPreview(
  kind: AclRecordKind,
  id: string,
  draft: AclRecord | null,
  datacenter?: string,
): Promise<AclPreview> {
  const fields = ["Rules", "Datacenters", "Local", ...Object.keys(GRANT_NOUNS)];
  const body = Object.fromEntries(Object.entries(draft ?? {}).filter(([field]) => fields.includes(field)));
  return api.write(
    "POST",
    "internal/ui/acl-preview",
    { ...inTime(), datacenter },
    {},
    { ...body, Kind: singularOf(kind), ID: id, Delete: draft === null },
  );
}

/** @throws Changed, or an Error if the record is gone. */
export async function requireUnchanged(kind: AclRecordKind, base: AclRecord): Promise<void> {
  const current = await readRecord(kind, idOf(base), true);
  if (current === null) throw new Error(`Someone else has deleted this ${NOUNS[kind]}. Nothing was written.`);
  if (changedFields(base, current).length > 0) throw new Changed(kind, current);
}

/** Replaces `base`, or creates a record if it is null. Returns the record's ID. */
export async function saveRecord(kind: AclRecordKind, base: AclRecord | null, draft: AclRecord): Promise<string> {
  if (base !== null) await requireUnchanged(kind, base);
  // The API would replace the method of that name without a word.
  else if (kind === "auth-methods" && (await readRecord(kind, idOf(draft))))
    throw new Error(`There is already an auth method named ${draft.Name}. Choose another name.`);
  const saved = await put<AclRecord & { SecretID?: string }>(
    pathOf(kind, base ? idOf(base) : ""),
    {},
    withLifetimes(draft),
  );
  if (base === null && saved.SecretID) newSecret.value = { id: idOf(saved), secret: saved.SecretID };
  return idOf(saved);
}

/** Deletes a record, unless it differs from `base`. */
export async function deleteRecord(kind: AclRecordKind, base: AclRecord): Promise<void> {
  await requireUnchanged(kind, base);
  await api.write("DELETE", pathOf(kind, idOf(base)), inTime());
}
