// Decides which tokens, policies, roles, auth methods, binding rules and invitations a datacenter has after a restore.
// An old snapshot would otherwise bring back deleted tokens, and drop newer ones. docs/operating/recovery.md states the
// rules.
//
// There are four modes. `keep` leaves the datacenter's records as they are. `merge` adds the snapshot's to them.
// `replace` takes the snapshot's, but keeps the tokens of the operator who restores, of agents and of other
// datacenters. `undo` removes what an earlier restore has brought. In names, "ours" is the datacenter's and "theirs" is
// the snapshot's.

import { ANONYMOUS_ACCESSOR_ID, GLOBAL_MANAGEMENT_ID } from "../../acl/builtin.ts";
import { policyHash, roleHash } from "../../acl/hash.ts";
import type { AclPolicy, AclRole, StoredToken } from "../../types/acl.ts";
import type { AccessMode, AccessReport } from "../../types/restore-access.ts";
import { quote } from "../../util/quote.ts";
import { derivedPurposes, describedMark, haveOneOrigin, showsImport } from "../before-format-4.ts";
import { sameData } from "../deep-equal.ts";
import { carriesLink, opensLink, outsideLinksOf } from "../outside-links.ts";
import { fold } from "../row-key.ts";
import type { RowOf } from "../schema.ts";
import type { StateStore } from "../store.ts";
import type { TokenPurpose } from "../tables/token-purposes.ts";
import { isBeforeLockOut } from "../commands/token-purpose.ts";

const GRANTING = ["aclPolicies", "aclRoles", "aclAuthMethods", "aclBindingRules", "aclTokens"] as const;
const OTHERS = ["aclBootstrap", "invitations", "tokenPurposes", "datacenterFacts"] as const;
/** The tables that decide who gets in. */
export const ACCESS_TABLES: readonly AccessTable[] = [...GRANTING, ...OTHERS];
/** One of those tables. */
export type AccessTable = (typeof GRANTING | typeof OTHERS)[number];
/** Their rows, by key. */
export type AccessRows = { readonly [T in AccessTable]: Map<string, RowOf<T>> };

const CLASHES_MAX = 20;
const POLICY_NAME_MAX = 128;

/** What the leader knows of a restore, besides the two states. */
export interface AccessRequest {
  /** Without it, the datacenter's default applies. */
  readonly mode?: AccessMode | undefined;
  /** The index of the restore that this one undoes. */
  readonly undoes?: number | undefined;
  /** The secret of the token that restores. */
  readonly owner: string;
  /** The secrets with which the leader itself works. */
  readonly ownSecrets: readonly string[];
  readonly isPrimary: boolean;
  /** Whether `init` set this datacenter up. */
  readonly isFromInit: boolean;
  /** This datacenter, and those that it is linked to. */
  readonly datacenters: readonly string[];
}

/** Empty tables, or a copy of a store's. */
export function accessRows(state?: StateStore, tables: readonly AccessTable[] = ACCESS_TABLES): AccessRows {
  const rowsOf = (table: AccessTable): Map<string, object> =>
    new Map(tables.includes(table) ? (state?.rowsOf(table) ?? []) : []);
  return Object.fromEntries(ACCESS_TABLES.map((table) => [table, rowsOf(table)])) as AccessRows;
}

/** True if the snapshot's tokens replace the datacenter's, provided that it has any. */
export const replaces = ({ mode, isFromInit }: AccessRequest): boolean =>
  mode === undefined ? !isFromInit : mode === "replace";

/** The tokens that outlast `replace`: the one that restores, and those of agents and other datacenters. By key. */
export function tokensKeptOnReplace(state: StateStore, { owner, ownSecrets, isFromInit }: AccessRequest): Set<string> {
  const keys = new Set(state.invitations().value.flatMap(({ UsedBy }) => UsedBy.flatMap(({ Tokens }) => Tokens)));
  for (const [key, row] of state.rowsOf("aclTokens")) {
    const { SecretID, NodeIdentities = [], TemplatedPolicies = [] } = row as StoredToken;
    const isOfAgent =
      NodeIdentities.length > 0 ||
      TemplatedPolicies.some(({ TemplateName }) => TemplateName === "builtin/dns" || TemplateName === "builtin/node");
    if (isOfAgent || SecretID === owner || ownSecrets.includes(SecretID)) keys.add(key);
  }
  if (isFromInit) for (const { AccessorID } of state.purposedTokens().filter(carriesLink)) keys.add(fold(AccessorID));
  keys.delete(ANONYMOUS_ACCESSOR_ID);
  return keys;
}

/** Tokens of the snapshot that `replace` has let through already, so that they need no memory. */
export interface PassedTokens {
  /** How many the datacenter has too, and how many it lacks. */
  known: number;
  unknown: number;
  /** None of them shares an accessor or a secret with these. */
  readonly lasting: ReadonlySet<string>;
}

/** The rows that the restored store gets in place of the snapshot's. */
export function accessAfterRestore(
  state: StateStore,
  snapshot: AccessRows,
  request: AccessRequest,
  passed: PassedTokens | null = null,
): { rows: AccessRows; report: AccessReport } {
  const theirs = withoutOthersLinks(state, withoutMarks(snapshot));
  const LinksLeftOff = outsideLinksOf(purposesIn(snapshot), request.datacenters);
  const tokens = [...theirs.aclTokens.values()].filter(isNamed);
  const passedKnown = passed?.known ?? 0;
  const passedUnknown = passed?.unknown ?? 0;
  const isFirst = isFirstImport(state, theirs, request);
  const Mode = modeOf(request, tokens.length + passedKnown + passedUnknown > 0, isFirst);
  const clashes: string[] = [];
  const rows =
    Mode === "replace"
      ? replaced(state, theirs, request, passed?.lasting ?? tokensKeptOnReplace(state, request), clashes)
      : accessRows(state);
  if (Mode === "merge") merge(rows, theirs, request, isFirst, clashes);
  if (Mode === "undo") takeBack(rows, theirs, request.undoes!, state.aclTokenBySecret(request.owner).value);

  const after = new Set(Array.from(rows.aclTokens.values(), ({ SecretID }) => SecretID));
  const before = new Set(tokens.map(({ SecretID }) => SecretID));
  const unknown = tokens.filter(({ SecretID }) => state.aclTokenBySecret(SecretID).value === null);
  const added = unknown.filter(({ SecretID }) => after.has(SecretID)).length;
  const Stayed = [...rows.aclTokens.values()].filter((token) => isNamed(token) && !before.has(token.SecretID)).length;
  const anonymous = state.aclToken(ANONYMOUS_ACCESSOR_ID).value;
  const onlyOurs =
    state.aclTokenCount() - (anonymous === null ? 0 : 1) - (tokens.length - unknown.length) - passedKnown;
  const theirAnonymous = theirs.aclTokens.get(ANONYMOUS_ACCESSOR_ID);
  const isSame = theirAnonymous === undefined || sameData(linksOf(theirAnonymous), linksOf(anonymous));
  const isTaken = rows.aclTokens.get(ANONYMOUS_ACCESSOR_ID) === theirAnonymous;
  const isImport = request.isFromInit && (Mode === "replace" || added > 0);
  const facts = state.datacenterFacts;
  markBootstrap(state, rows, theirs);
  if (facts !== null) {
    rows.datacenterFacts.set("", { ...facts, HasImported: facts.HasImported || isImport });
    carryPurposes(state, rows, theirs, passed !== null);
  }
  return {
    rows,
    report: {
      Mode,
      Added: added + passedUnknown,
      LeftOut: unknown.length - added,
      Removed: onlyOurs - Stayed,
      Stayed,
      Anonymous: isSame ? "" : isTaken ? "snapshot" : "datacenter",
      Clashes: clashes.slice(0, CLASHES_MAX),
      ...(LinksLeftOff.length > 0 && { LinksLeftOff }),
    },
  };
}

const isNamed = ({ AccessorID }: StoredToken): boolean => AccessorID !== ANONYMOUS_ACCESSOR_ID;

const linksOf = (token: StoredToken | null): unknown[] => [
  [token?.Policies, token?.Roles].map((links = []) => links.map(({ ID }) => ID)),
  [token?.ServiceIdentities ?? [], token?.NodeIdentities ?? [], token?.TemplatedPolicies ?? []],
];

function modeOf(request: AccessRequest, hasTokens: boolean, isFirst: boolean): AccessReport["Mode"] {
  // A snapshot from a datacenter without ACLs would otherwise end every token.
  if (replaces(request)) return hasTokens ? "replace" : "keep";
  return request.mode ?? (request.undoes === undefined ? (isFirst && hasTokens ? "merge" : "keep") : "undo");
}

/**
 * True if no token of the snapshot can have been deleted here. Deletions leave no trace, so that is sure only if the
 * snapshot is from another datacenter, and this one has never taken tokens from a snapshot.
 */
function isFirstImport(state: StateStore, theirs: AccessRows, { isPrimary }: AccessRequest): boolean {
  const mark = accessRows(state, ["aclBootstrap"]).aclBootstrap.get("");
  if (state.datacenterFacts?.HasImported || showsImport(mark)) return false;
  const own = [...theirs.aclTokens.values()].filter((token) => isNamed(token) && (isPrimary || token.Local));
  if (own.some(({ AccessorID }) => state.aclToken(AccessorID).value !== null)) return false;
  const ourId = state.datacenterFacts?.ID;
  const theirId = theirs.datacenterFacts.get("")?.ID;
  if (ourId && ourId === theirId) return false;
  // A secondary's snapshot holds copies of global tokens that its primary may have deleted since.
  if (!haveOneOrigin(state.aclToken(ANONYMOUS_ACCESSOR_ID).value, theirs.aclTokens.get(ANONYMOUS_ACCESSOR_ID)))
    return true;
  if (ourId && theirId) return !isPrimary;
  // A secondary that was built again has the primary's anonymous token, like the one before it.
  const isOtherLog =
    theirs.aclBootstrap.get("")?.CreateIndex !== mark?.CreateIndex ||
    own.some(({ ModifyIndex }) => ModifyIndex > state.lastIndex);
  return !isPrimary && isOtherLog;
}

/** The purposes of a snapshot's tokens, at any format version. */
const purposesIn = ({ datacenterFacts, tokenPurposes, aclTokens, invitations }: AccessRows): TokenPurpose[] =>
  datacenterFacts.size > 0
    ? [...tokenPurposes.values()]
    : derivedPurposes([...aclTokens.values()], [...invitations.values()]);

/** Each token keeps the purpose that it has here. One that comes from the snapshot brings its own. */
function carryPurposes(state: StateStore, rows: AccessRows, theirs: AccessRows, hasPassed: boolean): void {
  const ours = accessRows(state, ["tokenPurposes"]).tokenPurposes;
  const brought = new Map(purposesIn(theirs).map((row) => [fold(row.AccessorID), row]));
  rows.tokenPurposes.clear();
  for (const [key, token] of rows.aclTokens) {
    const isOurs = state.aclToken(key).value?.SecretID === token.SecretID;
    const row = (isOurs ? ours : brought).get(key);
    if (row === undefined) continue;
    const wasStolen =
      !isOurs &&
      row.Purpose === "replication" &&
      isBeforeLockOut(token, [...ours.values()], (id) => state.aclToken(id).value);
    rows.tokenPurposes.set(key, wasStolen ? { ...row, IsCompromised: true } : row);
  }
  // These belong to tokens that have passed already.
  if (hasPassed) for (const [key, row] of brought) if (!theirs.aclTokens.has(key)) rows.tokenPurposes.set(key, row);
}

/** Leaves out the tokens that would connect this cluster to a Worker that it has not invited, or has removed. */
function withoutOthersLinks(state: StateStore, rows: AccessRows): AccessRows {
  const kept = { ...rows, aclTokens: new Map(rows.aclTokens), tokenPurposes: new Map(rows.tokenPurposes) };
  for (const [key, row] of rows.tokenPurposes) {
    if (!opensLink(row) || state.aclToken(key).value !== null) continue;
    kept.aclTokens.delete(key);
    kept.tokenPurposes.delete(key);
  }
  return kept;
}

/**
 * Below format 4, a token without rights notes that the operator has saved the recovery file, which holds the
 * datacenter's keys. Later formats have a record for that, so such a token of the snapshot is left out.
 */
const withoutMarks = (rows: AccessRows): AccessRows =>
  rows.datacenterFacts.size > 0
    ? rows
    : { ...rows, aclTokens: new Map([...rows.aclTokens].filter(([, token]) => describedMark(token) === null)) };

/** A bootstrap is never forgotten. Below format 4, a changed ModifyIndex tells `isFirstImport` of this import. */
function markBootstrap(state: StateStore, rows: AccessRows, theirs: AccessRows): void {
  const ours = accessRows(state, ["aclBootstrap"]).aclBootstrap.get("");
  const mark = rows.aclBootstrap.get("") ?? ours ?? (rows.aclTokens.size > 1 ? theirs.aclBootstrap.get("") : undefined);
  if (mark !== undefined) rows.aclBootstrap.set("", mark);
}

function replaced(
  state: StateStore,
  theirs: AccessRows,
  request: AccessRequest,
  lasting: ReadonlySet<string>,
  clashes: string[],
): AccessRows {
  // An invitation of the snapshot may have been spent or deleted since.
  const rows = accessRows(state, ["invitations"]);
  for (const table of [...GRANTING, "aclBootstrap"] as const)
    for (const [key, row] of theirs[table]) (rows[table] as Map<string, object>).set(key, row);
  const bySecret = new Map(Array.from(theirs.aclTokens.values(), (token) => [token.SecretID, token]));
  const names = new Names(rows, clashes, "datacenter");
  for (const key of lasting) {
    const token = state.aclToken(key).value;
    if (token === null) continue;
    const twin = bySecret.get(token.SecretID);
    const isOwner = token.SecretID === request.owner;
    if (twin !== undefined && (!isOwner || isManagement(twin))) continue;
    if (twin !== undefined) rows.aclTokens.delete(fold(twin.AccessorID));
    rows.aclTokens.set(key, token);
    // The owner's rights must not shrink, so its roles and policies stay as they are. Others only get what is missing.
    const roles = (token.Roles ?? []).flatMap(({ ID }) => state.aclRole(ID).value ?? []);
    for (const role of roles) if (isOwner || !rows.aclRoles.has(fold(role.ID))) names.putRole(role);
    for (const { ID } of [token, ...roles].flatMap(({ Policies = [] }) => Policies)) {
      const policy = state.aclPolicy(ID).value;
      const isPinned = isOwner && ID !== GLOBAL_MANAGEMENT_ID;
      if (policy !== null && (isPinned || !rows.aclPolicies.has(fold(ID)))) names.putPolicy(policy);
    }
  }
  return rows;
}

const isManagement = ({ Policies = [], ExpirationTime }: StoredToken): boolean =>
  ExpirationTime === undefined && Policies.some(({ ID }) => ID === GLOBAL_MANAGEMENT_ID);

function merge(
  rows: AccessRows,
  theirs: AccessRows,
  request: AccessRequest,
  isFirst: boolean,
  clashes: string[],
): void {
  const { isPrimary, isFromInit } = request;
  const names = new Names(rows, clashes, "snapshot");
  // A secondary gets everything global from the primary, which may have deleted it.
  for (const [key, row] of theirs.aclPolicies) if (isPrimary && !rows.aclPolicies.has(key)) names.putPolicy(row);
  for (const [key, row] of theirs.aclRoles) if (isPrimary && !rows.aclRoles.has(key)) names.putRole(row);
  const foreign = new Set<string>();
  for (const [key, method] of theirs.aclAuthMethods) {
    const ours = rows.aclAuthMethods.get(key);
    if (ours === undefined) rows.aclAuthMethods.set(key, method);
    else if (ours.Type !== method.Type || !sameData(ours.Config, method.Config)) {
      // Its rules were written for another issuer's claims.
      foreign.add(key);
      clashes.push(`the snapshot's auth method ${quote(method.Name)} and its binding rules are left out`);
    }
  }
  for (const [key, rule] of theirs.aclBindingRules)
    if (!rows.aclBindingRules.has(key) && !foreign.has(fold(rule.AuthMethod))) rows.aclBindingRules.set(key, rule);
  // Accessors are public, so none may equal a secret.
  const used = new Set([...rows.aclTokens].flatMap(([key, { SecretID }]) => [key, SecretID]));
  for (const [key, token] of theirs.aclTokens)
    if ((isPrimary || token.Local) && !used.has(key) && !used.has(token.SecretID)) rows.aclTokens.set(key, token);

  // Only a datacenter that denied by default has given its anonymous token no more than unauthorized callers may have.
  const [ours, anonymous] = [rows, theirs].map(({ aclTokens }) => aclTokens.get(ANONYMOUS_ACCESSOR_ID));
  const wasSecure = isFromInit && purposesIn(theirs).some(({ Purpose }) => Purpose === "agent" || Purpose === "dns");
  if (isFirst && isPrimary && wasSecure && anonymous !== undefined && ours?.CreateIndex === ours?.ModifyIndex)
    rows.aclTokens.set(ANONYMOUS_ACCESSOR_ID, anonymous);
}

/** Removes what the restore at `index` brought. Nothing returns, because it may have been deleted since. */
function takeBack(rows: AccessRows, earlier: AccessRows, index: number, owner: StoredToken | null): void {
  const roles = (owner?.Roles ?? []).flatMap(({ ID }) => rows.aclRoles.get(fold(ID)) ?? []);
  const policies = [owner, ...roles].flatMap((each) => each?.Policies ?? []);
  const needed = new Set([owner?.AccessorID ?? "", ...[...roles, ...policies].map(({ ID }) => ID)].map(fold));
  for (const table of GRANTING)
    for (const [key, { CreateIndex }] of rows[table])
      if (CreateIndex <= index && !earlier[table].has(key) && !needed.has(key) && key !== ANONYMOUS_ACCESSOR_ID)
        rows[table].delete(key);
  const anonymous = earlier.aclTokens.get(ANONYMOUS_ACCESSOR_ID);
  const present = rows.aclTokens.get(ANONYMOUS_ACCESSOR_ID);
  // Only another datacenter's is taken back. Rights that were taken from this one's own stay away.
  const isForeign = present !== undefined && !haveOneOrigin(present, anonymous);
  if (anonymous !== undefined && isForeign && present.ModifyIndex <= index)
    rows.aclTokens.set(ANONYMOUS_ACCESSOR_ID, anonymous);
}

/** Adds policies and roles. One whose name is taken gets another, which is harmless because links go by ID. */
class Names {
  readonly #rows: AccessRows;
  readonly #clashes: string[];
  readonly #side: string;
  /** The key of the row that has each name. */
  readonly #holders = new Map<string, string>();

  constructor(rows: AccessRows, clashes: string[], side: "snapshot" | "datacenter") {
    this.#rows = rows;
    this.#clashes = clashes;
    this.#side = side;
    for (const [key, { Name }] of rows.aclPolicies) this.#holders.set(`policy ${fold(Name)}`, key);
    for (const [key, { Name }] of rows.aclRoles) this.#holders.set(`role ${fold(Name)}`, key);
  }

  putPolicy(policy: AclPolicy): void {
    const named = { ...policy, Name: this.#free("policy", policy) };
    this.#rows.aclPolicies.set(
      fold(policy.ID),
      named.Name === policy.Name ? policy : { ...named, Hash: policyHash(named) },
    );
  }

  putRole(role: AclRole): void {
    const named = { ...role, Name: this.#free("role", role) };
    this.#rows.aclRoles.set(fold(role.ID), named.Name === role.Name ? role : { ...named, Hash: roleHash(named) });
  }

  #free(kind: string, { ID, Name }: AclPolicy | AclRole): string {
    const key = fold(ID);
    let name = Name;
    for (let count = 2; (this.#holders.get(`${kind} ${fold(name)}`) ?? key) !== key; count++)
      name = `${Name.slice(0, POLICY_NAME_MAX - `-${count}`.length)}-${count}`;
    const isNew = !this.#holders.has(`${kind} ${fold(name)}`);
    this.#holders.set(`${kind} ${fold(name)}`, key);
    if (isNew && name !== Name) this.#clashes.push(`the ${this.#side}'s ${kind} ${quote(Name)} becomes ${quote(name)}`);
    return name;
  }
}
