// Probes on behalf of other members (SWIM §3.1: ping-req). Only known members are probed, at their locally known
// address, so a caller cannot make this member contact an arbitrary address.
import type { GossipCore } from "./core.ts";
import { isSpoke, isReachable, type Member } from "./member-table.ts";
import { answerUpdates, takeUpdates } from "./spreading.ts";
import type { GossipAnswer, IndirectPing } from "./types.ts";

/**
 * True if each recent round trip to this member took longer than `timeoutMs`. A call would only time out, and a call
 * that times out loses its connection.
 */
export const isTooFar = (core: GossipCore, { record }: Member, timeoutMs: number): boolean =>
  core.coordinates?.isFartherThan(record.name, timeoutMs) === true;

/** Pings the target on behalf of the caller. */
export function onIndirectPing(core: GossipCore, request: number, { from, target, timeoutMs }: IndirectPing): void {
  const answer = (type: "ack" | "nack"): void => answerRelay(core, request, from, type);
  if (target === core.name) return answer("ack");
  const member = core.table.get(target);
  if (member === undefined || !isReachable(member) || isSpoke(member.record)) return answer("nack");
  if (isTooFar(core, member, timeoutMs)) return answer("nack");
  if (core.relays >= core.options.limits.relays) {
    core.drop("overload");
    return answer("nack");
  }
  core.relays += 1;
  const { updates, items } = takeUpdates(core, member);
  const message = { type: "ping", from: core.name, target, updates, received: 0 } as const;
  core.call(member.record.address, message, timeoutMs, { type: "relay", request, from, target }, items);
}

/** Relays the result to the caller as an ack or nack. */
export function onRelayed(
  core: GossipCore,
  relay: { request: number; from: string; target: string },
  answer: GossipAnswer | null,
): void {
  core.relays -= 1;
  answerRelay(core, relay.request, relay.from, answer?.type === "ack" && answer.from === relay.target ? "ack" : "nack");
}

function answerRelay(core: GossipCore, request: number, to: string, type: "ack" | "nack"): void {
  const { updates, sequence } = answerUpdates(core, to);
  const message: GossipAnswer =
    type === "ack"
      ? { type, from: core.name, updates, coordinate: null, sequence }
      : { type, from: core.name, updates };
  core.respond(request, message);
}
