// Handles a server whose node id is missing from its own log, because the `node-id` file was deleted or regenerated
// while the data was kept. Raft only elects servers that are in the configuration, so this one would wait forever.
import type { Raft } from "../../raft/raft.ts";
import type { GroupServer } from "../../raft/types.ts";
import { JOIN_AS_NEW } from "../../types/join-as-new.ts";

type Log = Pick<Raft, "configuration" | "lastIndex">;

/** True if the log belongs to a group that does not include this server. */
const isUnlisted = ({ configuration: { servers }, lastIndex }: Log, id: string): boolean =>
  lastIndex > 0 && servers.length > 0 && !servers.some((server) => server.id === id);

/**
 * Returns this server's former identity if the group has exactly one server, at this server's address. No other server
 * can have that address, so it is safe to continue under the new id. Otherwise returns null.
 */
export function formerSelf(log: Log, id: string, address: string): GroupServer | null {
  const [only, ...others] = log.configuration.servers;
  return isUnlisted(log, id) && others.length === 0 && only?.address === address ? only : null;
}

/** Explains the id mismatch and how to fix it. Returns "" if there is no mismatch. */
export function changedNodeIdAdvice(log: Log, id: string): string {
  if (!isUnlisted(log, id)) return "";
  const servers = log.configuration.servers.map((server) => `${server.id} (${server.address})`).join(", ");
  const leftAdvice =
    'if this server ran "leave", start the voter that it left behind. If that one has lost its data, the last copy is ' +
    'here: run "proconsul operator raft recover". If it did not leave, then ';
  const hasOneVoter = log.configuration.servers.filter(({ voter }) => voter).length === 1;
  return (
    (hasOneVoter ? leftAdvice : "") +
    `this server's node id is ${id}, but its data belongs to a group of ${servers}: the id was lost or changed. Stop it, ` +
    'write its former id into the file node-id of its data directory (or set "node_id"), and start it again. To have it join as a ' +
    `new server, ${JOIN_AS_NEW}`
  );
}
