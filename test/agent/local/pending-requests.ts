// Plays a full sync through, without sending anything.
import {
  type LocalView,
  type NodeIdentity,
  pendingKeys,
  requestFor,
  type SyncRequest,
  type SyncTokens,
} from "../../../src/agent/local/catalog-diff.ts";

/** Lists, in order, the requests that a full sync would send now. For inspection only. */
export function pendingRequests(
  local: LocalView,
  identity: NodeIdentity,
  nodeInSync: boolean,
  tokens: SyncTokens,
): SyncRequest[] {
  const requests: SyncRequest[] = [];
  const ridden = new Set<string>();
  let nodeSent = nodeInSync;
  for (const key of pendingKeys(local, nodeInSync)) {
    if (key.kind === "check" && ridden.has(key.id)) continue;
    const request = requestFor(key, local, identity, nodeSent && key.kind !== "node", tokens);
    if (request === null) continue;
    for (const id of request.checks.keys()) ridden.add(id);
    requests.push(request);
    nodeSent = true;
  }
  return requests;
}
