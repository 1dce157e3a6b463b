// Says whom an invitation admits, and whether it still does.
import type { InvitationTerms, ShownInvitation } from "../../src/types/invitation.ts";
import { count, countdown } from "./words.ts";

/** "2 servers", "app-04 (client agent)". */
export function whoMayJoin({ Server, Datacenter, Node, Uses }: InvitationTerms): string {
  const role = Server ? "server" : "client agent";
  return Datacenter ? `${Datacenter} (new datacenter)` : Node ? `${Node} (${role})` : count(Uses, role);
}

export const isValid = ({ ExpirationTime, UsedBy, Uses }: ShownInvitation, nowMs: number): boolean =>
  nowMs < Date.parse(ExpirationTime) && UsedBy.length < Uses;

/** "59 min", "Used up" or "Expired". */
export function validity(invitation: ShownInvitation, nowMs: number): string {
  const leftMs = Date.parse(invitation.ExpirationTime) - nowMs;
  if (invitation.UsedBy.length >= invitation.Uses) return "Used up";
  return leftMs > 0 ? countdown(leftMs) : "Expired";
}

/** Valid ones first, and then the newest. The API lists the oldest first. */
export const validFirst = (all: readonly ShownInvitation[], nowMs: number): ShownInvitation[] =>
  all.toReversed().sort((a, b) => +isValid(b, nowMs) - +isValid(a, nowMs));
