// Recognises agents from before 0.8.0, which this version refuses.
import type { Tags } from "../../gossip/types.ts";
import type { Peer, PeerClient } from "../../rpc/wire/peer-calls.ts";
import { PING_PATH, versionIn } from "../../rpc/servers/ping.ts";
import { CLUSTER_PATH } from "../../rpc/servers/which-cluster.ts";
import type { OperationalError } from "../../types/error.ts";

const TIMEOUT_MS = 5000;
/** Gateways served this path until 0.8.0 removed it. */
const REMOVED_PATH = "/rpc/1/event";

/** The error for any agent, witness or Worker from before 0.8.0. */
export const olderMessage = (who: string): string =>
  `${who} runs a version of Proconsul before 0.8.0, which this version cannot work with: ` +
  "upgrade every agent, witness and Worker to 0.8.0 first, or stop them all and start the new version";

/**
 * What members from before 0.8.0 have in the tag `levels`, which lists their format versions. Version 0.1.0 lacks it.
 */
export const OLDER_FORMAT_TAGS: readonly string[] = ["", "1", "1-2", "1-3", "1-4", "1-5"];

/** True for the tags of a member from before 0.8.0. */
export const hasOlderTags = ({ levels = "" }: Tags): boolean => OLDER_FORMAT_TAGS.includes(levels);

/**
 * Asks a witness or a gateway, which have no tags. Those of 0.8.0 and earlier report no version either, so the paths
 * that they serve must tell them apart.
 * @throws as `PeerClient.call`, if it does not answer.
 */
export async function isOlderPeer(
  client: Pick<PeerClient, "call">,
  peer: Required<Pick<Peer, "address" | "datacenter">>,
): Promise<boolean> {
  /** Null if the peer does not serve the path. A gateway then answers with HTTP status 404. */
  const ask = (path: string, id = ""): Promise<Uint8Array | null> =>
    client.call({ ...peer, id }, path, new Uint8Array(0), TIMEOUT_MS).catch((error: OperationalError) => {
      if (error.code === "unsupported" || (path === REMOVED_PATH && error.message.includes("it answered 404")))
        return null;
      // A call for another node ID is refused before it runs.
      if (id !== "" && error.isAnswer && error.code === "unreachable") return new Uint8Array(0);
      throw error;
    });
  const pong = await ask(PING_PATH);
  const isWitness = pong === null;
  if (isWitness) return (await ask(CLUSTER_PATH)) === null;
  return versionIn(pong) === "" && (await ask(REMOVED_PATH, "nobody")) !== null;
}
