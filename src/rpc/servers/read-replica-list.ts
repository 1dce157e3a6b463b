// The read replicas that a client agent asks first. It sticks to one, chosen at random, so agents spread over them. One
// that fails or refuses gets no reads for a while (it rests), and the read goes on to the next one or to a voter
// without a pause. One that is much farther away than the agent's server, or than another replica, is passed over.
//
// The agent's reads and writes thus go to different servers. So after any other server has answered, the replica must
// first catch up with the leader ("current"). A stale read there then shows this agent's own writes, and never goes
// back.
import type { Timer, Timers } from "../../host/timers.ts";
import { OperationalError } from "../../types/error.ts";
import { SILENT, whileUpstream } from "../route/forward-in-datacenter.ts";
import type { Freshness } from "../forward/forward-request.ts";
import type { Peer } from "../wire/peer-calls.ts";
import type { ReadReplicas, Upstream } from "../route/route-dependencies.ts";
import { ServerList, type ServerListOptions } from "./server-list.ts";
import { isFarther, NEAR_MS } from "./server-search.ts";

/** How long a read replica gets no reads after a failure. It must then answer a ping. */
const REST_MS = 2000;

/** Dependencies of `ReadReplicaList`. */
export interface ReadReplicaListOptions extends ServerListOptions {
  /** Where reads go otherwise. */
  upstream?(): Pick<Upstream, "peer" | "doubt">;
}

/** The read replicas of one client agent. */
export class ReadReplicaList implements ReadReplicas {
  readonly #timers: Timers;
  readonly #ping: ServerListOptions["ping"];
  readonly #roundTripMs: (peer: Peer) => number | null;
  readonly #upstream: ReadReplicaListOptions["upstream"];
  /** It keeps the order, and ends the calls to a replica that has stalled or left. */
  readonly #list: ServerList;
  readonly #resting = new Map<string, Timer>();
  #lastId = "";
  /** Counts answers from other servers than the last replica, and how many of them that replica is known to cover. */
  #answers = 0;
  #covered = -1;
  #isShuffled = false;
  #isStopped = false;

  constructor({ timers, random, ping, roundTripMs = () => null, upstream }: ReadReplicaListOptions) {
    this.#roundTripMs = roundTripMs;
    this.#upstream = upstream;
    this.#timers = timers;
    this.#ping = ping;
    this.#list = new ServerList({ timers, random, ping });
  }

  stop(): void {
    this.#isStopped = true;
    this.#list.stop();
    for (const timer of this.#resting.values()) this.#timers.cancel(timer);
  }

  /** Takes all live servers. */
  update(servers: readonly Peer[]): void {
    this.#list.update(servers.filter(({ isReadReplica }) => isReadReplica === true));
    // Most datacenters have none, and need no timer.
    if (this.#isShuffled || this.#isStopped || this.#list.peers.length === 0) return;
    this.#isShuffled = true;
    this.#list.start();
  }

  get isAny(): boolean {
    return this.#list.peers.some((peer) => this.#isFit(peer));
  }

  async read<T>(ask: (peer: Peer, onlyIf: Freshness) => Promise<T>, otherwise: () => Promise<T>): Promise<T> {
    // A rest may end during a slow read, so each is asked only once.
    const tried = new Set<string>();
    for (;;) {
      const peer = this.#list.peers.find((each) => this.#isFit(each) && !tried.has(each.id));
      if (peer === undefined) return await otherwise();
      tried.add(peer.id);
      try {
        return await this.#readAt(peer, ask);
      } catch (error) {
        if (!(error instanceof OperationalError)) throw error;
        if (!SILENT.has(error.code) && error.code !== "no-leader" && error.code !== "not-leader") throw error;
        this.#list.failed(peer);
        if (!this.#resting.has(peer.id)) this.#rest(peer.id);
      }
    }
  }

  bypassed(reply: Promise<unknown>): void {
    if (this.#list.peers.length === 0) return;
    const count = (): void => void (this.#answers += 1);
    reply.then(count, count);
  }

  #isFit(peer: Peer): boolean {
    if (this.#resting.has(peer.id)) return false;
    const roundTripMs = this.#roundTripMs(peer);
    if ((roundTripMs ?? 0) <= NEAR_MS) return true;
    const upstream = this.#upstream?.();
    const voter = upstream?.peer ?? null;
    // An agent that only reads would never measure its server.
    if (voter !== null && this.#roundTripMs(voter) === null) upstream?.doubt(voter);
    const others = [...this.#list.peers.filter(({ id }) => !this.#resting.has(id)), ...(voter === null ? [] : [voter])];
    return !others.some((other) => isFarther(roundTripMs, this.#roundTripMs(other)));
  }

  async #readAt<T>(peer: Peer, ask: (peer: Peer, onlyIf: Freshness) => Promise<T>): Promise<T> {
    if (peer.id !== this.#lastId) this.#answers += 1;
    this.#lastId = peer.id;
    const answers = this.#answers;
    const reply = ask(peer, answers === this.#covered ? "following" : "current");
    const answer = await whileUpstream({ timers: this.#timers, upstream: this.#list }, peer, false, reply);
    if (peer.id === this.#lastId) this.#covered = Math.max(this.#covered, answers);
    else this.#answers += 1;
    return answer;
  }

  #rest(id: string): void {
    if (this.#isStopped) return;
    const wake = (): void => {
      const peer = this.#list.peers.find((each) => each.id === id);
      if (peer === undefined) return void this.#resting.delete(id);
      this.#ping(peer).then(
        () => {
          this.#list.answered(peer);
          this.#resting.delete(id);
        },
        () => this.#rest(id),
      );
    };
    this.#resting.set(id, this.#timers.after(REST_MS, wake));
  }
}
