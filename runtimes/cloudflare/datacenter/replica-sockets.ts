// Replicas as the datacenter's object sees them: each has one socket, by which it asks all its questions (replica.ts). An ask names the
// answer that the replica has; it is told another one as soon as there is one, once, and asks again. Nothing of it is
// kept while the object sleeps: whoever wakes it is told to the replicas, and they ask again.
import type { Reply, RunningAgent } from "../../../src/index.ts";
import { crc32c } from "../../../src/util/crc32c.ts";
import type { ObjectSocket } from "../object-state.ts";
import { FRAME_BYTES, framesOf } from "./blocking-query-sockets.ts";
import { SocketRequest } from "./socket-request.ts";
import { hangUp, type SocketPurpose } from "./sockets.ts";

/** Where a replica opens its socket. */
export const REPLICA_PATH = "/object/replica";
/** The largest answer that a replica keeps. */
const ANSWER_BYTES_MAX = 1024 * 1024;

/** A question, and the version of its answer that the replica has; "" when it has none. Without a target it is taken back. */
export type ReplicaAsk = readonly [id: number, target: string, version: string];

/** What the object says. */
export interface ReplicaTold {
  /** Which question; `ALL` when this object has begun anew and knows of none. */
  readonly ID: number;
  /** That of the answer, or one of the two below. */
  readonly Status: number;
  readonly Version: string;
  readonly Index: number;
  readonly Headers: readonly string[];
  /** How many frames follow with the body. */
  readonly Frames: number;
}
/** No question has it. */
export const ALL = 0;
/** The answer is as the replica has it. When that changes, it is told. */
export const AS_IT_WAS = 304;
/** No answer to keep: who asks is to ask the object. */
export const ASK_DIRECTLY = 0;

const NOTHING = { Version: "", Index: 0, Headers: [], Frames: 0 };

/** What each replica waits for. */
const asked = new WeakMap<ObjectSocket, Map<number, AbortController>>();

/** The purpose. */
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
    if (asks === null) return hangUp(socket, 1003, "a replica asks by lists of [id, target, version]");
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

/** Waits until the answer is another than the replica has, and sends it. */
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
    // A store that was put back may have the same index for something else.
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

/** What a blocking query of it goes by; 0 when it is an error or has none. */
function indexOf({ status, headers }: Reply): number {
  if (status !== 200 && status !== 404) return 0;
  return Number(headers[headers.indexOf("X-Consul-Index") + 1]) || 0;
}

const bytesOf = async ({ body }: Reply): Promise<Uint8Array<ArrayBuffer>> =>
  new Uint8Array(await new Response(body).arrayBuffer());

const say = (socket: ObjectSocket, told: ReplicaTold): void => socket.send(JSON.stringify(told));
