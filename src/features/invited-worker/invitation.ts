// A Worker's invitation: `pcw1_`, and then its fields in base64url. The Worker keeps it as a secret for good.
// The Worker in front loads this file, so it must stay small.

/** What the invitation says. */
export interface WorkerInvitation {
  readonly datacenter: string;
  readonly primary: string;
  /** Where the servers call the Worker. */
  readonly address: string;
  /** Its replication token. */
  readonly token: string;
  /** What the servers show to the Worker. */
  readonly key: string;
}

/** Starts every such invitation. */
export const WORKER_PREFIX = "pcw1_";
/** Where a server opens its WebSocket. A plain request gets 204, or the reason why the socket would be refused. */
export const TUNNEL_PATH = "/rpc/1/tunnel";
/** Repeats the key for the object, which does not see `Authorization`. */
export const KEY_HEADER = "x-proconsul-tunnel-key";
/** In the reply to `?probe=DATACENTER`: whether a server of that datacenter answers the Worker. */
export const ANSWERS_HEADER = "x-proconsul-datacenter-answers";

/** One word, without characters that a shell reads. */
export const formatWorkerInvitation = ({ datacenter, primary, address, token, key }: WorkerInvitation): string =>
  WORKER_PREFIX +
  btoa([datacenter, primary, address, token, key].join(" "))
    .replaceAll("+", "-")
    .replaceAll("/", "_")
    .replaceAll("=", "");

/** Spaces and quotes are ignored. Null for any other text, and for one that is cut short. */
export function parseWorkerInvitation(given: string): WorkerInvitation | null {
  const word = given.replaceAll(/[^\w-]/g, "");
  const encoded = word.slice(WORKER_PREFIX.length);
  if (!word.startsWith(WORKER_PREFIX) || encoded.length % 4 === 1) return null;
  const fields = /^([\w-]+) ([\w-]+) (https?:\S+) ([\da-f-]{36}) ([\da-f]{64})$/.exec(
    atob(encoded.replaceAll("-", "+").replaceAll("_", "/")),
  );
  if (fields === null) return null;
  const [, datacenter = "", primary = "", address = "", token = "", key = ""] = fields;
  return { datacenter, primary, address, token, key };
}
