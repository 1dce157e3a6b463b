// A proof restores a new snapshot and the log before it in memory, and compares the state hash (../archive/proof.ts).
// The leader asks the other servers to run it, and runs it itself only if none of them can. A server does so in a
// separate process.
import { decode, encode } from "../../../codec/value.ts";
import type { ArchivePlace } from "../../../platform.ts";
import type { Peer, PeerDispatcher } from "../../../rpc/wire/peer-calls.ts";
import { OperationalError } from "../../../types/error.ts";
import { messageOf } from "../../../util/error-reason.ts";
import { type BackupHost, otherServers } from "./host.ts";

const PATH = "/rpc/1/backup-proof";
/** A call waits this long for the proof. The leader then asks again. */
const WAIT_MS = 10_000;

/** The answer of a server that has proofs off, or does not know the timeline yet. */
const NO_PROOFS = "this server runs no proofs";

/** Why the proof failed, "" if it did not, or null if it is still running. */
type Progress = string | null;

/** The proofs of one server. */
export class Prover {
  readonly #host: BackupHost;
  readonly #prove: NonNullable<ArchivePlace["prove"]> | undefined;
  readonly #stopping = new AbortController();
  #running: Promise<string> | null = null;

  constructor(host: BackupHost, place: ArchivePlace) {
    this.#host = host;
    this.#prove = host.config.verifies ? place.prove : undefined;
  }

  get isOn(): boolean {
    return this.#prove !== undefined;
  }

  serve(dispatcher: PeerDispatcher): void {
    const { server, timers } = this.#host;
    dispatcher.serve(PATH, async (from) => {
      if (from.id !== server.leader) throw new OperationalError("refused", "only the leader asks for a proof");
      const waited = timers.sleep(WAIT_MS).then(() => null);
      return encode((await Promise.race([this.#proveHere(), waited])) satisfies Progress);
    });
  }

  /** One attempt for each server, this one last. An attempt returns why it failed, or "". */
  attempts(): (() => Promise<string>)[] {
    const others = otherServers(this.#host).map((peer) => () => this.#ask(peer).catch(messageOf));
    return [...others, () => this.#proveHere()];
  }

  /** Has another server run the proofs. Returns why they failed, or "". @throws OperationalError if the call fails. */
  async #ask(peer: Peer): Promise<string> {
    const { server, client } = this.#host;
    let progress: Progress = null;
    while (progress === null && server.leading)
      progress = decode(await client.call(peer, PATH, encode(null), 2 * WAIT_MS)) as Progress;
    return progress ?? "";
  }

  stop(): void {
    this.#stopping.abort();
  }

  async #proveHere(): Promise<string> {
    const timeline = this.#host.server.state.timeline?.ID;
    if (this.#prove === undefined || !timeline) return NO_PROOFS;
    this.#running ??= this.#prove(timeline, this.#stopping.signal)
      .then(() => "", messageOf)
      .finally(() => (this.#running = null));
    return this.#running;
  }
}
