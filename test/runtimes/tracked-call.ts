// Calls a transport as an agent does, with a kind and a tracker. The tracker is patient, and only records.
import type { CallCarrier, CallKind, CallTracker, Peers } from "../../src/platform.ts";
import { Link } from "../../src/rpc/link/link.ts";
import { BEFORE_IDLE_MS } from "../support/eventually.ts";

/** One call, and what the transport has reported of it. */
export function tracked(peers: Peers, address: string, kind: CallKind, subject?: string) {
  const seen = { carrier: null as CallCarrier | null, isSent: false };
  const tracker: CallTracker = {
    kind,
    subject,
    link: new Link(() => performance.now()),
    carriedBy: (carrier) => void (seen.carrier = carrier),
    sent: () => void (seen.isSent = true),
  };
  const call = (body: Uint8Array): Promise<Uint8Array> =>
    peers.call(address, "/rpc/1/forward", body, BEFORE_IDLE_MS, undefined, undefined, tracker);
  return { seen, call };
}
