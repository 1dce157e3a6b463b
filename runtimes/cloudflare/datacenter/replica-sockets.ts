// The datacenter object's side of replicas (replica.ts). Each replica sends all its queries over one socket, with the
// version of the answer it has. The object sends one new answer as soon as it differs, and the replica asks again.
// Pending queries are lost during sleep, so on wake-up the object tells the replicas to resend them.
import type { Reply, RunningAgent } from "../../../src/index.ts";
import { crc32c } from "../../../src/util/crc32c.ts";
import type { ObjectSocket } from "../object-state.ts";
import { FRAME_BYTES, framesOf } from "./blocking-query-sockets.ts";
import { SocketRequest } from "./socket-request.ts";
import { hangUp, type SocketPurpose } from "./sockets.ts";

/** Where a replica opens its socket. */
export const REPLICA_PATH = "/object/replica";
/** The largest answer that a replica caches. */
const ANSWER_BYTES_MAX = 1024 * 1024;

/** A query and the version that the replica has cached ("" if none). An empty target cancels the query. */
export type ReplicaAsk = readonly [id: number, target: string, version: string];

/** A message from the datacenter object to a replica. */
export interface ReplicaTold {
  /** The query's ID, or `ALL` if the object has restarted and lost all queries. */
  readonly ID: number;
  /** The answer's HTTP status, `AS_IT_WAS` or `ASK_DIRECTLY`. */
  readonly Status: number;
  readonly Version: string;
  readonly Index: number;
  readonly Headers: readonly string[];
  /** The number of body frames that follow. */
  readonly Frames: number;
}
/** A reserved ID that refers to all queries. */
export const ALL = 0;
/** The cached answer is current. Another message follows when it changes. */
export const AS_IT_WAS = 304;
/** The answer cannot be cached. Requests must go to the datacenter object. */
export const ASK_DIRECTLY = 0;

const NOTHING = { Version: "", Index: 0, Headers: [], Frames: 0 };

/** The pending queries of each replica. */
const asked = new WeakMap<ObjectSocket, Map<number, AbortController>>();

/** Handles the sockets of replicas. */
export const replicaSockets: SocketPurpose = {
  name: "replica",
  serves: (path) => path === REPLICA_PATH,
  admit: () => ({ attachment: null }),
  woken(sockets) {
    for (const socket of sockets) say(socket, { ...NOTHING, ID: ALL, Status: AS_IT_WAS });
  },
  message(socket, data, { running }) {
    let waiting = asked.get(socket);
    if (waiting === undefined) asked.set(socket, (waiting = new Map()));
    const asks = asksOf(data);
    if (asks === null) return hangUp(socket, 1003, "a replica must send lists of [id, target, version]");
    for (const ask of asks) {
      const [id, target] = ask;
      waiting.get(id)?.abort();
      waiting.delete(id);
      if (target === "") continue;
      const over = new AbortController();
      waiting.set(id, over);
      void tell(socket, ask, running, over.signal).catch((error: unknown) => hangUp(socket, 1011, String(error)));
    }
  },
  closed(socket) {
    for (const over of asked.get(socket)?.values() ?? []) over.abort();
    asked.delete(socket);
  },
};

function asksOf(data: string | ArrayBuffer): ReplicaAsk[] | null {
  try {
    const asks = JSON.parse(data as string) as ReplicaAsk[];
    return asks.every(([id, target]) => id > 0 && typeof target === "string") ? asks : null;
  } catch {
    return null;
  }
}

/** Waits until the answer differs from the replica's version, then sends it. */
async function tell(
  socket: ObjectSocket,
  [id, target, version]: ReplicaAsk,
  running: RunningAgent,
  over: AbortSignal,
): Promise<void> {
  for (let seen = 0; ;) {
    const since = seen === 0 ? target : `${target}&index=${seen}`;
    const reply = await running.handle(new SocketRequest(since, "127.0.0.1", over));
    if (over.aborted) return;
    const index = indexOf(reply);
    const bytes = index === 0 ? null : await bytesOf(reply);
    if (over.aborted) return;
    if (bytes === null || bytes.length > ANSWER_BYTES_MAX)
      return say(socket, { ...NOTHING, ID: id, Status: ASK_DIRECTLY });
    // After a restore, the same index may refer to different data.
    const now = `${index}.${crc32c(bytes)}`;
    if (now !== version) {
      const { status, headers } = reply;
      const frames = Math.ceil(bytes.length / FRAME_BYTES);
      say(socket, { ID: id, Status: status, Version: now, Index: index, Headers: headers, Frames: frames });
      for (const frame of framesOf(bytes)) socket.send(frame);
      return;
    }
    if (seen === 0) say(socket, { ...NOTHING, ID: id, Status: AS_IT_WAS });
    seen = index;
  }
}

/** Returns the index to block on, or 0 if the reply is an error or has no index. */
function indexOf({ status, headers }: Reply): number {
  if (status !== 200 && status !== 404) return 0;
  return Number(headers[headers.indexOf("X-Consul-Index") + 1]) || 0;
}

const bytesOf = async ({ body }: Reply): Promise<Uint8Array<ArrayBuffer>> =>
  new Uint8Array(await new Response(body).arrayBuffer());

const say = (socket: ObjectSocket, told: ReplicaTold): void => socket.send(JSON.stringify(told));
