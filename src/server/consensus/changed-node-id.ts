// A server whose log does not name it. Its node id was lost or changed while its data was kept: the file `node-id` was deleted, or
// a program made a new one. Raft lets nobody lead who is not in the group's configuration, so it would wait for ever.
import type { Raft } from "../../raft/raft.ts";
import type { Server } from "../../raft/types.ts";

type Log = Pick<Raft, "configuration" | "lastIndex">;

/** True when the log is that of a group without this server. */
const isStranger = ({ configuration: { servers }, lastIndex }: Log, id: string): boolean =>
  lastIndex > 0 && servers.length > 0 && !servers.some((server) => server.id === id);

/**
 * Who this server was before: the only server of its group, where this one takes calls now. Nobody else can be there, so
 * it may go on under the new id. Null for all others.
 */
export function formerSelf(log: Log, id: string, address: string): Server | null {
  const [only, ...others] = log.configuration.servers;
  return isStranger(log, id) && others.length === 0 && only?.address === address ? only : null;
}

/** Why this server can neither lead nor follow by itself, and what to do; "" when its log names it. */
export function strangerAdvice(log: Log, id: string): string {
  if (!isStranger(log, id)) return "";
  const servers = log.configuration.servers.map((server) => `${server.id} (${server.address})`).join(", ");
  return (
    `this server's node id is ${id}, but its data is that of a group of ${servers}: the id was lost or changed. Stop it, ` +
    'write its former id into the file node-id of its data directory (or set "node_id"), and start it again. To have it join as a ' +
    "new server, start it with an empty data directory"
  );
}
