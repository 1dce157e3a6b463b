// Replicates policies, roles and global tokens from the primary. The primary divides its records into ranges, and sends
// a digest of each. Only the ranges whose digest differs here are fetched, page by page (state/acl/ranges.ts).
// https://developer.hashicorp.com/consul/api-docs/acl#check-acl-replication
import { aclDigestList, aclPageGet } from "../endpoint/acl/replication.ts";
import {
  ACL_PAGE_ROWS,
  type AclChanges,
  aclDigest,
  type AclPage,
  type AclRange,
  type AclRangeDigest,
  aclRowKey,
  type GlobalAclRow,
} from "../state/acl/ranges.ts";
import { sameRecord } from "../state/deep-equal.ts";
import type { StateStore } from "../state/store.ts";
import type { ReplicatedKind, ReplicationPlan } from "./replicated-kind.ts";
import type { RemoteQuery, QuestionAnswer } from "./remote-queries.ts";

/** The content of one `acl.replicate` command. */
export interface AclBatch {
  changes: AclChanges | null;
}

/** Replicates the ACL records of one datacenter. */
export class AclKind implements ReplicatedKind<RemoteQuery, QuestionAnswer, AclBatch> {
  readonly #server: { readonly state: StateStore };
  readonly #source: string;
  readonly #withTokens: boolean;
  /** The ranges that differed in the last digests and have not been copied yet. */
  #due: AclRange[] = [];
  /** The source's index in the last digests, and the index up to which everything is copied. */
  #index = 0;
  #copiedIndex = 0;

  constructor(server: { readonly state: StateStore }, source: string, withTokens: boolean) {
    this.#server = server;
    this.#source = source;
    this.#withTokens = withTokens;
  }

  begin(): void {
    this.#due = [];
    this.#index = 0;
  }

  question(): RemoteQuery {
    const datacenter = this.#source;
    const [range] = this.#due;
    if (range !== undefined) return { datacenter, endpoint: aclPageGet, args: range, index: 0 };
    const args = { withTokens: this.#withTokens };
    return { datacenter, endpoint: aclDigestList, args, index: this.#index, isWholeList: true };
  }

  plan({ value, index }: QuestionAnswer): ReplicationPlan<AclBatch> {
    const { state } = this.#server;
    const [range] = this.#due;
    if (range === undefined) {
      this.#due = (value as AclRangeDigest[]).filter((each) => aclDigest(state.aclRange(each)) !== each.digest);
      // Copy the first page of tokens last. It holds the anonymous token, and servers stop asking the primary once they
      // have that token.
      const first = this.#due.findIndex(({ table, from }) => table === "aclTokens" && from === "");
      if (first >= 0) this.#due.push(...this.#due.splice(first, 1));
      this.#index = index;
    } else {
      const page = value as AclPage;
      const changes = changesFor(page, state.aclRange(page));
      if (changes !== null) return { batch: { changes }, next: "plan", index: this.#copiedIndex };
      // The range may have outgrown one page since the digests were made.
      if (page.to === null || page.to === range.to) this.#due.shift();
      else this.#due[0] = { ...range, from: page.to };
    }
    if (this.#due.length > 0) return { batch: null, next: "ask", index: this.#copiedIndex };
    this.#copiedIndex = this.#index;
    const isFirstCopy = this.#withTokens && state.aclResetIndex() === 0;
    return { batch: isFirstCopy ? { changes: null } : null, next: "wait", index: this.#index };
  }
}

function changesFor(page: AclPage, local: readonly GlobalAclRow[]): AclChanges | null {
  const here = new Map(local.map((row) => [aclRowKey(row), row]));
  const rows = page.rows.filter((row) => !sameRecord(here.get(aclRowKey(row)) ?? {}, row));
  for (const row of page.rows) here.delete(aclRowKey(row));
  const deleted = [...here.keys()].slice(0, ACL_PAGE_ROWS);
  return rows.length + deleted.length === 0 ? null : ({ table: page.table, rows, deleted } as AclChanges);
}
