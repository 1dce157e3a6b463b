// Detects a corrupt store (bad memory, a bug) by comparing state hashes. Each server keeps the hashes for its recent
// entries. Every few seconds the leader asks the others for their hash at its own applied index. A server that differs
// from the majority stops with an error. Sending it the leader's snapshot instead would hide the fault, and would
// spread it if the leader's store is the corrupt one.
import { decode, encode } from "../../codec/value.ts";
import type { Timer, Timers } from "../../host/timers.ts";
import type { PeerClient, PeerDispatcher } from "../../rpc/wire/peer-calls.ts";
import { OperationalError } from "../../types/error.ts";
import { JOIN_AS_NEW } from "../../types/join-as-new.ts";

const PATH = "/raft/1/state-hash";
const INTERVAL_MS = 5000;
const TIMEOUT_MS = 2000;
/** How many recent hashes a server keeps, which limits how far it may be past the requested index. */
const KEPT = 4096;

interface Question {
  index: number;
  /** The majority's hash, sent in a follow-up call to a server that differs. */
  wanted: string | null;
}

/** What `StateCheck` needs from the server. */
export interface StateCheckHost {
  readonly id: string;
  readonly timers: Timers;
  readonly client: PeerClient;
  readonly server: { readonly leading: boolean; readonly appliedIndex: number };
  servers(): readonly { readonly id: string; readonly address: string }[];
  isReadReplica(id: string): boolean;
  log(level: "info" | "warn" | "error", message: string, fields?: Record<string, unknown>): void;
  /** Stops this server. */
  failed(error: OperationalError): void;
}

/** The leader's and the follower's side of the comparison. */
export class StateCheck {
  readonly #host: StateCheckHost;
  readonly #indexes = new Float64Array(KEPT);
  readonly #hashes: string[] = Array.from({ length: KEPT }, () => "");
  /** Servers that were found to differ. */
  readonly diverged: Set<string> = new Set();
  #timer: Timer | null = null;

  constructor(host: StateCheckHost) {
    this.#host = host;
  }

  /** Starts periodic checks, which continue while this server is leader. */
  start(): void {
    this.stop();
    this.#timer = this.#host.timers.after(INTERVAL_MS, () => {
      void this.#round().finally(() => {
        if (this.#host.server.leading) this.start();
      });
    });
  }

  stop(): void {
    this.#host.timers.cancel(this.#timer);
    this.#timer = null;
  }

  /** Records the store's hash after the entry at `index`. */
  note(index: number, hash: string): void {
    this.#indexes[index % KEPT] = index;
    this.#hashes[index % KEPT] = hash;
  }

  serve(dispatcher: PeerDispatcher): void {
    dispatcher.serve(PATH, (from, body) => {
      const { index, wanted } = decode(body) as Question;
      const own = this.hashAt(index);
      // Stop only if the caller is in the group and our hash at that index really differs.
      const isPeer = this.#host.servers().some(({ id }) => id === from.id);
      if (typeof wanted === "string" && own !== null && own !== wanted && isPeer) this.#stop(index, own, wanted);
      return encode(own);
    });
  }

  /** The hash after a recent entry, or null. */
  hashAt(index: number): string | null {
    return Number.isSafeInteger(index) && index > 0 && this.#indexes[index % KEPT] === index
      ? (this.#hashes[index % KEPT] as string)
      : null;
  }

  async #round(): Promise<void> {
    const { id, server, log } = this.#host;
    const index = server.appliedIndex;
    const own = this.hashAt(index);
    if (!server.leading || own === null) return;
    const others = this.#host.servers().filter((other) => other.id !== id);
    const answers = await Promise.all(others.map(async (other) => ({ other, hash: await this.#ask(other, index) })));
    const known = answers.filter(({ hash }) => hash !== null);
    for (const { other, hash } of known) if (hash === own) this.diverged.delete(other.id);
    const differing = known.filter(({ hash }) => hash !== own);
    if (differing.length === 0) return;
    // A verdict needs a majority of the whole group. Lagging servers have no hash for this index yet. Silent read
    // replicas are left out, since there may be more of them than voters.
    const size = 1 + answers.filter(({ other, hash }) => hash !== null || !this.#host.isReadReplica(other.id)).length;
    const hashes = [own, ...known.map(({ hash }) => hash)];
    const right = hashes.find((hash) => hashes.filter((one) => one === hash).length * 2 > size);
    if (typeof right === "string" && right !== own) {
      this.#stop(index, own, right);
      return;
    }
    for (const { other, hash } of differing) {
      this.diverged.add(other.id);
      log("error", "the state of a server differs from the leader's at the same index", {
        id: other.id,
        address: other.address,
        index,
        state: hash,
        leader: own,
      });
      if (right === own) void this.#ask(other, index, own);
    }
  }

  async #ask(
    peer: { id: string; address: string },
    index: number,
    wanted: string | null = null,
  ): Promise<string | null> {
    try {
      const question: Question = { index, wanted };
      const hash = decode(await this.#host.client.call(peer, PATH, encode(question), TIMEOUT_MS));
      return typeof hash === "string" ? hash : null;
    } catch {
      return null;
    }
  }

  #stop(index: number, own: string, wanted: string): void {
    this.#host.failed(
      new OperationalError(
        "storage-failed",
        `the state of this server differs from that of the others: ${own} instead of ${wanted} at index ${index}. ` +
          "It is stopping to avoid serving wrong data. Restart it: if its memory was at fault, replaying the log repairs the state. " +
          `If it stops again, let it join as a new server: ${JOIN_AS_NEW}`,
      ),
    );
  }
}
