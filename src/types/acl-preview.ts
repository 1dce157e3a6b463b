// What the web UI is told about tokens, and about a change of ACL records that has not been saved yet.
import type { AclGrants, AclLink } from "./acl.ts";

/** The most that a token may do with something. */
export type AccessLevel = "none" | "read" | "list" | "write";

/** One name, or all names that start with it. */
export interface AccessTarget {
  Name: string;
  IsPrefix: boolean;
}

/** A permission that is gained or lost. */
export interface PermissionChange extends AccessTarget {
  Resource: string;
  Before: AccessLevel;
  After: AccessLevel;
  /** The first few names below the prefix for which something else is true. */
  Except: AccessTarget[];
  ExceptCount: number;
}

/** The first of a token's changes. Losses come first. */
export interface PermissionChanges {
  Changes: PermissionChange[];
  ChangeCount: number;
}

/** Tokens that gain and lose the same. */
export interface TokenGroup extends PermissionChanges {
  /** The first few. */
  Tokens: { AccessorID: string; Description: string }[];
  TokenCount: number;
  /** The token of the request is among them. */
  HasYours: boolean;
}

/** What a change would do in one datacenter. */
export interface AclPreview {
  /** Why the change would be refused. Nothing else is then filled in. `Line` is in the rules, from 1, or 0. */
  Problem: { Message: string; Line: number } | null;
  /** Words in the rules that name no resource, and so have no effect. */
  Ignored: string[];
  /** For a new token, or for a token that has only this policy or role. Null if existing tokens are concerned. */
  Alone: PermissionChanges | null;
  /** The tokens that use the record, directly or through a role. */
  Users: number;
  /** How many of them gain and lose nothing. */
  Unchanged: number;
  /** The request's own group, then the largest. Users that are neither here nor unchanged were left out. */
  Groups: TokenGroup[];
  /** The token of the request would lose `acl = "write"`. */
  LocksYouOut: boolean;
  /** No global token without an expiry would have `acl = "write"` any more. */
  RemovesLastManager: boolean;
}

/** A token in the web UI's list. It has no secret. */
export interface ListedToken extends AclGrants {
  AccessorID: string;
  Description: string;
  Roles?: AclLink[];
  Local: boolean;
  AuthMethod?: string;
}

/** The first tokens that match a filter, by description. */
export interface TokenListing {
  Tokens: ListedToken[];
  Matching: number;
  Total: number;
}
