// Compares a secondary with its primary, to find what the first copy would delete or replace.
import { ANONYMOUS_ACCESSOR_ID } from "../../acl/builtin.ts";
import { aclPageGet } from "../../endpoint/acl/replication.ts";
import { configEntryList } from "../../endpoint/config-entries.ts";
import { type AclPage, type AclRange, aclRowKey, type GlobalAclRow } from "../../state/acl/ranges.ts";
import { haveOneOrigin } from "../../state/before-format-4.ts";
import { sameRecord } from "../../state/deep-equal.ts";
import { configKey } from "../../state/row-key.ts";
import type { StoredToken } from "../../types/acl.ts";
import type { JoinPreview, LostRecord } from "../../types/join-preview.ts";
import { askSource, type StoringHost } from "./datacenter-link.ts";

type Loss = Pick<JoinPreview, "LostCount" | "Lost" | "Digest">;

/** Nothing would be lost. */
export const NO_LOSS: Loss = { LostCount: 0, Lost: [], Digest: "" };

const LISTED_MAX = 1000;
const AT_ONCE = { consistency: "default", index: 0, waitMs: 0 } as const;
const KINDS = { aclTokens: "token", aclPolicies: "policy", aclRoles: "role" } as const;

/** Every datacenter has records with these IDs, so they prove nothing. */
const isBuiltIn = (row: GlobalAclRow): boolean => aclRowKey(row).startsWith("00000000-0000-0000-0000-0000000000");

const identityOf = (row: GlobalAclRow): string => ("SecretID" in row ? row.SecretID : `${row.ID} ${row.Hash}`);

const TABLES = { all: ["aclTokens", "aclPolicies", "aclRoles"], rules: ["aclPolicies", "aclRoles"], none: [] } as const;

/**
 * What the first copy would cost this datacenter. It finds no loss if the two are joined already, which a record that
 * they have in common shows. What differs between them is then ordinary lag.
 * @param acls the ACL records that are at stake
 */
export async function lossOfJoin(
  host: StoringHost,
  primary: string,
  acls: keyof typeof TABLES,
  hasOwnEntries: boolean,
): Promise<Loss> {
  const withTokens = acls === "all";
  const { state } = host.server;
  const anonymous = state.aclToken(ANONYMOUS_ACCESSOR_ID).value;
  const tables = TABLES[acls];
  const isCommon = (row: GlobalAclRow): boolean => {
    const id = aclRowKey(row);
    // Only the anonymous token tells. Other records may be left from a join that was undone.
    if (withTokens) return id === ANONYMOUS_ACCESSOR_ID && haveOneOrigin(anonymous, row as StoredToken);
    return !isBuiltIn(row) && (state.aclPolicy(id).value ?? state.aclRole(id).value) !== null;
  };
  const kept = new Set<string>();
  for (const table of tables)
    for await (const rows of pagesOf(host, primary, table)) {
      if (rows.some(isCommon)) return NO_LOSS;
      for (const row of rows) kept.add(identityOf(row));
    }

  const lost: LostRecord[] = [];
  let indexSum = 0;
  const lose = (Kind: LostRecord["Kind"], Name: string, index: number): void => {
    lost.push({ Kind, Name });
    indexSum += index;
  };
  for (const table of tables)
    for (const row of state.aclRange({ table, from: "", to: null })) {
      if (kept.has(identityOf(row)) || (table !== "aclTokens" && isBuiltIn(row))) continue;
      lose(KINDS[table], "SecretID" in row ? `${row.AccessorID} ${row.Description}` : row.Name, row.ModifyIndex);
    }
  // Without tokens, joined datacenters may have no record in common. Their entries must not wait after every election.
  if (!withTokens && lost.length === 0 && !hasOwnEntries) return NO_LOSS;

  const question = { datacenter: primary, endpoint: configEntryList, args: { kind: "", filter: "" } };
  const { value: entries } = await askSource(host, question, AT_ONCE);
  const theirs = new Map(entries.map((entry) => [configKey(entry.Kind, entry.Name), entry]));
  for (const own of state.configEntries(null).value)
    if (!sameRecord(theirs.get(configKey(own.Kind, own.Name)) ?? {}, own))
      lose("config entry", `${own.Kind}/${own.Name}`, own.ModifyIndex);
  return { LostCount: lost.length, Lost: lost.slice(0, LISTED_MAX), Digest: `${lost.length}-${indexSum}` };
}

async function* pagesOf(
  host: StoringHost,
  datacenter: string,
  table: AclRange["table"],
): AsyncGenerator<GlobalAclRow[]> {
  for (let from: string | null = ""; from !== null;) {
    const args: AclRange = { table, from, to: null };
    const page: AclPage = (await askSource(host, { datacenter, endpoint: aclPageGet, args }, AT_ONCE)).value;
    yield page.rows;
    from = page.to;
  }
}
