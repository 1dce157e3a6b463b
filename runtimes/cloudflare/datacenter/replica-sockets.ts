// The datacenter object's side of replicas (replica.ts). A replica sends all its queries over one socket, each with the
// version of its cached answer. As soon as the current answer differs, the object sends it and the replica asks again.
// Pending queries are lost during sleep, so on wake-up the object tells the replicas to resend them.
import type { Reply, RunningAgent } from "../../../src/index.ts";
import { crc32c } from "../../../src/util/crc32c.ts";
import {
  ALL,
  AS_IT_WAS,
  ASK_DIRECTLY,
  REFUSED,
  REPLICA_PATH,
  type ReplicaAsk,
  type DatacenterToReplica,
} from "../replica/replica-protocol.ts";
import { limitedBody } from "../limited-body.ts";
import type { ObjectSocket } from "../object-state.ts";
import { lacksRequiredToken } from "./required-token.ts";
import { indexOf, isEmptyList, sendAnswer, splitWaitIndex, withDeadline } from "./socket-answers.ts";
import { SocketRequest } from "./socket-request.ts";
import { hangUp, type SocketPurpose } from "./sockets.ts";
import { equal } from "../../../src/util/bytes.ts";
import { leaseOf, rightsOf, untilRightsExpire } from "./token-rights.ts";

/** The largest answer that a replica caches. */
const ANSWER_BYTES_MAX = 1024 * 1024;

const OPEN = 1;
const NOTHING = { Version: "", Index: 0, Headers: [] };

/** The pending queries of each replica. */
const asked = new WeakMap<ObjectSocket, Map<number, AbortController>>();

/** The last body sent to each replica. One change often produces the same body for many tokens. */
const lastBodies = new WeakMap<ObjectSocket, Uint8Array>();

/** Makes replicas resend all their queries. */
export function resetReplicas(sockets: readonly ObjectSocket[]): void {
  for (const socket of sockets) if (socket.readyState === OPEN) say(socket, { ...NOTHING, ID: ALL, Status: AS_IT_WAS });
}

/** Handles the sockets of replicas. */
export const replicaSockets: SocketPurpose = {
  name: "replica",
  serves: (path) => path === REPLICA_PATH,
  admit: () => ({ attachment: null }),
  woken: resetReplicas,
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
  [id, target, version, given = ""]: ReplicaAsk,
  running: RunningAgent,
  over: AbortSignal,
): Promise<void> {
  const { agent } = running;
  const hasAcls = agent.gate.isOn;
  // A null token stands for the agent's DNS token.
  const client = { from: "127.0.0.1", token: given ?? agent.tokens.dns };
  const refuse = (): void => say(socket, { ...NOTHING, ID: id, Status: REFUSED });
  if (await lacksRequiredToken(agent, given ?? "")) return refuse();
  let rights = await rightsOf(agent, client.token);
  for (let seen = 0; !over.aborted;) {
    const since = seen === 0 ? `${target}&held` : `${target}&held&index=${seen}`;
    const reply = await untilRightsExpire(rights, over, (signal) =>
      running.handle(new SocketRequest(since, client, signal)),
    );
    if (over.aborted) return;
    if (reply === null) {
      rights = await rightsOf(agent, client.token);
      seen = 0;
      continue;
    }
    if (hasAcls && (rights === null || reply.status === REFUSED)) return refuse();
    const index = indexOf(reply);
    const isEmpty = isEmptyList(agent.server.state, target, reply);
    const bytes = index === 0 ? null : await bytesOf(reply);
    if (over.aborted) return;
    if (bytes === null || bytes.length > ANSWER_BYTES_MAX)
      return say(socket, { ...NOTHING, ID: id, Status: ASK_DIRECTLY });
    // After a restore, the same index may refer to different data.
    // A prefix that stays empty keeps its version, or each wake-up would answer all who wait at the replica.
    const emptySince = isEmpty ? /^(\d+)\.0\b/.exec(version)?.[1] : undefined;
    const { waitIndex = index, headers: Headers } = splitWaitIndex(reply);
    const first = Math.min(waitIndex, Number(emptySince ?? waitIndex));
    const lease = withDeadline(leaseOf(agent, rights), target, reply, bytes);
    // A key becomes overdue without a new index. An empty raw value then changes only its status, and a list that
    // awaits its sweep must not pass for one that stays empty.
    const content = bytes.length > 0 || isEmpty ? crc32c(bytes) : reply.status;
    const now = `${first}.${content}${rights === null ? "" : `.${rights.fingerprint}`}`;
    if (now !== version) {
      const told = { ...lease, ID: id, Status: reply.status, Version: now, Index: index, Headers };
      const last = lastBodies.get(socket);
      if (last !== undefined && equal(last, bytes)) return say(socket, { ...told, IsRepeat: true });
      if (hasAcls && bytes.length > 0) lastBodies.set(socket, bytes);
      return say(socket, told, bytes);
    }
    if (seen === 0) say(socket, { ...NOTHING, ...lease, ID: id, Status: AS_IT_WAS });
    seen = index;
  }
}

/** Null if it is a stream that is too long for a replica. */
const bytesOf = async ({ body }: Reply): Promise<Uint8Array<ArrayBuffer> | null> =>
  body instanceof ReadableStream
    ? ((await limitedBody(new Response(body), ANSWER_BYTES_MAX)) as Uint8Array<ArrayBuffer> | null)
    : new Uint8Array(await new Response(body).arrayBuffer());

const say = sendAnswer<DatacenterToReplica>;
