// Connects a server to its journal, to the reads of it, and to the transfer of its files.
import type { Raft } from "../../raft/raft.ts";
import type { Peer, PeerDoor } from "../../rpc/peer-door.ts";
import type { ServerOptions } from "../server-options.ts";
import { Journal } from "./journal.ts";
import { PastReads, type PastServer } from "./past-reads.ts";
import { JournalTransfer } from "./transfer.ts";

interface HistoryServer extends PastServer {
  readonly raft: Pick<Raft, "configuration">;
  readonly leader: string | null;
}

/** The history of one server. */
export class ServerHistory {
  readonly journal: Journal;
  readonly reads: PastReads;
  /** Null if there is no journal, or if the store is on table storage and so has no other servers. */
  readonly #transfer: JournalTransfer | null;

  constructor(options: ServerOptions, server: HistoryServer) {
    const peers = (): Peer[] =>
      server.raft.configuration.servers
        .filter(({ id, witness }) => id !== options.id && witness !== true)
        .map(({ id, address }) => ({ id, address: options.address(id) ?? address }))
        .sort((a, b) => Number(b.id === server.leader) - Number(a.id === server.leader));
    this.journal = new Journal(
      options,
      () => server.state,
      () => this.#transfer,
    );
    this.reads = new PastReads(options, server);
    this.#transfer =
      this.journal.isOn && options.platform.tables === undefined
        ? new JournalTransfer({ ...options, peers, index: () => server.state.lastIndex }, this.journal)
        : null;
  }

  serve(door: PeerDoor): void {
    this.#transfer?.serve(door);
  }

  stop(): void {
    this.journal.stop();
    this.reads.stop();
    this.#transfer?.stop();
  }
}
