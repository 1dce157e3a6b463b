// Compares the ACL tables of two datacenters by ranges of IDs. The primary cuts each table into pages and sends their
// digests. A secondary fetches the pages for which its own rows have another digest. This needs no history, so it works
// the same after a restore, a long outage or a move of the primary.

import { sha256 } from "@noble/hashes/sha2.js";
import type { AclPolicy, AclRole, StoredToken } from "../../types/acl.ts";
import type { Unindexed } from "../../types/records.ts";
import { utf8 } from "../../util/bytes.ts";
import { fold } from "../row-key.ts";

/** In the order of replication, so that a link arrives after its target. */
export const REPLICATED_ACL_TABLES: readonly AclChanges["table"][] = ["aclPolicies", "aclRoles", "aclTokens"];

/** The most rows in a page. */
export const ACL_PAGE_ROWS = 128;
/** A page ends with the row that reaches this size. */
const PAGE_CHARS = 256 * 1024;
const DIGEST_BYTES = 6;

/** A row that is replicated between datacenters. */
export type GlobalAclRow = AclPolicy | AclRole | StoredToken;

/** The keys from `from` up to but not including `to`. A `to` of null is the end of the table. */
export interface AclRange {
  table: AclChanges["table"];
  from: string;
  to: string | null;
}
/** A range with the digest of its rows. */
export type AclRangeDigest = AclRange & { digest: number };
/** A range with all of its rows. */
export type AclPage = AclRange & { rows: GlobalAclRow[] };

/** The primary key of a row. */
export const aclRowKey = (row: GlobalAclRow): string => fold("ID" in row ? row.ID : row.AccessorID);

/** Rows are immutable, so each is hashed once. */
const summaries = new WeakMap<GlobalAclRow, { digest: number; chars: number }>();

function summaryOf(row: GlobalAclRow): { digest: number; chars: number } {
  let summary = summaries.get(row);
  if (summary === undefined) {
    // Indexes are local to a datacenter.
    const json = JSON.stringify({ ...row, CreateIndex: undefined, ModifyIndex: undefined });
    const digest = sha256(utf8(json))
      .subarray(0, DIGEST_BYTES)
      .reduce((sum, byte) => sum * 256 + byte, 0);
    summaries.set(row, (summary = { digest, chars: json.length }));
  }
  return summary;
}

/** The digest of some rows. */
export const aclDigest = (rows: readonly GlobalAclRow[]): number =>
  rows.reduce((sum, row) => (sum + summaryOf(row).digest) % 256 ** DIGEST_BYTES, 0);

/** Cuts the sorted rows of a range into pages that cover the range. There is at least one page. */
export function aclPages({ table, from, to }: AclRange, rows: readonly GlobalAclRow[]): AclPage[] {
  let page: AclPage = { table, from, to, rows: [] };
  const pages = [page];
  let chars = 0;
  for (const row of rows) {
    if (page.rows.length === ACL_PAGE_ROWS || chars >= PAGE_CHARS) {
      page.to = aclRowKey(row);
      pages.push((page = { table, from: page.to, to, rows: [] }));
      chars = 0;
    }
    page.rows.push(row);
    chars += summaryOf(row).chars;
  }
  return pages;
}

/** Rows to write and IDs to delete, in one of the tables that are replicated between datacenters. */
export type AclChanges =
  | { table: "aclPolicies"; rows: Unindexed<AclPolicy>[]; deleted: string[] }
  | { table: "aclRoles"; rows: Unindexed<AclRole>[]; deleted: string[] }
  | { table: "aclTokens"; rows: Unindexed<StoredToken>[]; deleted: string[] };
