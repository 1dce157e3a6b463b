// `raft/peers.json`, in which an operator lists the group's servers after the quorum is lost
// (https://developer.hashicorp.com/consul/tutorials/operate-consul/recovery-outage). It is read at startup and deleted
// after recovery. An invalid file aborts startup and changes nothing.
import type { GroupServer } from "../../raft/types.ts";
import { OperationalError } from "../../types/error.ts";
import { text } from "../../util/bytes.ts";
import { parseJson } from "../../util/json.ts";

/** The file's name in the log directory. */
export const PEERS_FILE = "peers.json";
/** The name of the file that documents peers.json. */
export const PEERS_INFO_FILE = "peers.info";

/** The expected format, shown in every parse error. */
const FORM = '[{ "id": "<node id>", "address": "<ip>:<server port>", "non_voter": false }]';

/** The content of peers.info. */
export const PEERS_INFO: string = `Use a peers.json file in this directory to recover from a permanent loss of quorum.
If you still have a quorum, remove dead servers with "proconsul operator raft remove-peer" instead.
"proconsul operator raft recover" restores a quorum without a file, and shows its plan first.

To recover by hand, stop all remaining servers, put the same peers.json next to each one's log, and start them. List
each remaining server with its node id (the "node-id" file in its data directory), its server address, and optionally
"non_voter" (default false):

  [
    { "id": "adf4238a-882b-9ddc-4a9d-5b6758e4159e", "address": "10.1.0.1:8300", "non_voter": false },
    { "id": "8b6dda82-3103-11e7-93ae-92361f002671", "address": "10.1.0.2:8300", "non_voter": false }
  ]

The listed servers wait for each other. The one with the newest log becomes leader, and the others become voters again
one by one. Unlisted servers are excluded permanently: they are refused if they return, and must join as new servers.
peers.json is deleted after recovery. If it is malformed, repeats an id, has no voter or omits this server, startup
fails and nothing is changed.
`;

/** Returns the servers in the file, sorted by id. @throws OperationalError `invalid-request` if the file is invalid. */
export function parsePeers(bytes: Uint8Array, ownId: string): readonly GroupServer[] {
  const faulty = (why: string): OperationalError =>
    new OperationalError(
      "invalid-request",
      `raft/${PEERS_FILE}: ${why}. Nothing was changed. It must be of the form ${FORM}`,
    );
  let value: unknown;
  try {
    value = parseJson(text(bytes));
  } catch (error) {
    throw faulty(`it is not valid JSON: ${(error as Error).message}`);
  }
  if (!Array.isArray(value)) throw faulty("it is not a list");
  const peers = (value as unknown[]).map((entry, at): GroupServer => {
    if (typeof entry === "string")
      throw faulty(
        `it uses Consul's legacy format, a list of addresses; replace ${JSON.stringify(entry)} with the object { "id": "<its node id>", "address": ${JSON.stringify(entry)} }`,
      );
    if (typeof entry !== "object" || entry === null || Array.isArray(entry))
      throw faulty(`entry ${at} is not an object`);
    const { id, address, non_voter: nonVoter = false, ...more } = entry as Record<string, unknown>;
    if (typeof id !== "string" || id === "") throw faulty(`entry ${at} has no id`);
    if (typeof address === "string" && /^https?:/.test(address))
      throw faulty(`entry ${at} is a witness: leave it out, since two servers add their witness back automatically`);
    if (typeof address !== "string" || !/^.+:\d{1,5}$/.test(address))
      throw faulty(`entry ${at} has no address with a port`);
    if (typeof nonVoter !== "boolean") throw faulty(`entry ${at}: non_voter is neither true nor false`);
    const [unknown] = Object.keys(more);
    if (unknown !== undefined) throw faulty(`entry ${at} has the unknown field ${JSON.stringify(unknown)}`);
    return { id, address, voter: !nonVoter };
  });
  for (const field of ["id", "address"] as const) {
    const twice = peers.find((peer, at) => peers.findIndex((other) => other[field] === peer[field]) !== at);
    if (twice !== undefined) throw faulty(`two entries have the ${field} ${JSON.stringify(twice[field])}`);
  }
  if (!peers.some(({ voter }) => voter)) throw faulty("it lists no voter");
  if (!peers.some(({ id }) => id === ownId)) throw faulty(`it does not list this server, ${ownId}`);
  return peers.sort((a, b) => (a.id < b.id ? -1 : 1));
}
