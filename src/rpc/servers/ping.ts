// Asks a server whether it is there, and whether it can serve.
import { OperationalError } from "../../types/error.ts";
import { concat, text, utf8 } from "../../util/bytes.ts";
import { VERSION } from "../../version.ts";
import type { CallTerms } from "../link/liveness.ts";
import type { Peer, PeerClient } from "../wire/peer-calls.ts";

/** A server or a witness replies to this path at once, with `pingReply`. */
export const PING_PATH = "/rpc/1/ping";
/** The first byte of the reply, from a Worker. */
export const BILLED = 1;
/** The server leads or knows its leader, or it does not. */
export const HAS_LEADER = 2;
export const NO_LEADER = 3;
/** The second byte, if the server is short of CPU. */
export const STARVED = 1;

const OWN_VERSION = utf8(VERSION);

/** Two bytes, and then the version. */
export const pingReply = (first: number, isStarved = false): Uint8Array =>
  concat([Uint8Array.of(first, isStarved ? STARVED : 0), OWN_VERSION]);

/** The version in such a reply. It is "" from 0.8.0 and earlier. */
export const versionIn = (reply: Uint8Array): string => text(reply.subarray(2));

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
