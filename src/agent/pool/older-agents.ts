// Recognises agents from before 0.7.0, which this version refuses.
import type { Tags } from "../../gossip/types.ts";
import type { Peer, PeerClient } from "../../rpc/peer-calls.ts";
import { PING_PATH } from "../../rpc/ping.ts";
import type { OperationalError } from "../../types/error.ts";

const TIMEOUT_MS = 5000;

/** The one message for all of them. */
export const olderMessage = (who: string): string =>
  `${who} runs a version of Proconsul before 0.7.0, which this version cannot work with: ` +
  "upgrade every agent, witness and Worker to 0.7.0 first, or stop them all and start the new version";

/** What such members have in the tag `levels`. Version 0.1.0 lacks it. */
export const OLDER_FORMAT_TAGS: readonly string[] = ["", "1", "1-2", "1-3", "1-4"];

/** True for the tags of such a member. */
export const hasOlderTags = ({ levels = "" }: Tags): boolean => OLDER_FORMAT_TAGS.includes(levels);

/**
 * Asks a witness or a gateway, which report no version. Every version refuses a call for another node ID without
 * running it, but only from 0.7.0 with a subcode.
 * @throws as `PeerClient.call`, if there is no such answer.
 */
export async function isOlderPeer(
  client: Pick<PeerClient, "call">,
  peer: Required<Pick<Peer, "address" | "datacenter">>,
): Promise<boolean> {
  try {
    await client.call({ ...peer, id: "nobody" }, PING_PATH, new Uint8Array(0), TIMEOUT_MS);
    return false;
  } catch (caught) {
    const error = caught as OperationalError;
    if (!error.isAnswer || !error.message.startsWith("agent nobody is not here")) throw error;
    return error.subcode === undefined;
  }
}
