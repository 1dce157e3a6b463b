// Asks a server whether it is there, and whether it can serve.
import { OperationalError } from "../types/error.ts";
import type { CallTerms } from "./link/liveness.ts";
import type { Peer, PeerClient } from "./peer-calls.ts";

/** A server replies to this path at once, with one of the bytes below. */
export const PING_PATH = "/rpc/1/ping";
/** The server is a Worker. */
export const BILLED = 1;
/** The server leads or knows its leader, or it does not. */
export const HAS_LEADER = 2;
export const NO_LEADER = 3;
/** A second byte, if the server is short of CPU. */
export const STARVED = 1;

const NOTHING = new Uint8Array(0);
/** It goes the way of the requests that it asks about, so it may wait behind them. */
const PING: CallTerms = { kind: "request", isOpenEnded: true };

/** Returns the server's reply. @throws as `PeerClient.call`. */
export const pingOnce = (client: Pick<PeerClient, "call">, peer: Peer): Promise<Uint8Array> =>
  client.call(peer, PING_PATH, NOTHING, PING);

/**
 * Returns whether the server has a leader, or null if it does not say.
 * @throws as `PeerClient.call`, but a timeout only if nothing at all has come from the server meanwhile.
 */
export async function ping(client: Pick<PeerClient, "call" | "linkTo">, peer: Peer): Promise<boolean | null> {
  const link = client.linkTo(peer);
  for (;;) {
    const { heardMs } = link;
    try {
      const [said] = await pingOnce(client, peer);
      return said === HAS_LEADER ? true : said === NO_LEADER ? false : null;
    } catch (error) {
      const isLate = error instanceof OperationalError && (error.code === "timeout" || error.subcode === "no-answer");
      if (!isLate || link.heardMs === heardMs) throw error;
    }
  }
}
