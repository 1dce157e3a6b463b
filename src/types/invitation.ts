// An invitation lets new machines join a datacenter. Consul has none. See docs/operating/init.md.
import type { Indexed } from "./records.ts";

/** What an invitation allows. */
export interface InvitationTerms {
  /** A server gets the key of the agents' CA, and with it everything. */
  Server: boolean;
  /** The name of a new datacenter that the server bootstraps, or "" to join this one. */
  Datacenter: string;
  /** The only node name that it admits, or "". */
  Node: string;
  /** How many machines it admits. */
  Uses: number;
}

/** One machine that has used an invitation. */
export interface InvitationUse {
  Node: string;
  /** Epoch milliseconds. */
  Time: number;
  /** The SHA-256 of its public key. A repeat with that key spends nothing. */
  KeyHash: string;
  /** The accessors of the tokens that it got. */
  Tokens: readonly string[];
}

/** An invitation as it is stored. Times are epoch milliseconds. */
export interface Invitation extends InvitationTerms, Indexed {
  ID: string;
  /** The SHA-256 of the secret. */
  SecretHash: string;
  /** The accessor of the token that made it. */
  CreatedBy: string;
  CreateTime: number;
  ExpirationTime: number;
  UsedBy: readonly InvitationUse[];
}

/** An invitation as the API shows it. Times are in RFC 3339. */
export interface ShownInvitation extends InvitationTerms {
  ID: string;
  CreatedBy: string;
  CreateTime: string;
  ExpirationTime: string;
  UsedBy: { Node: string; Time: string; Tokens: readonly string[] }[];
  /** The address of an invited Worker. Its invitation does not expire, and counts no uses. */
  Worker?: string;
}
