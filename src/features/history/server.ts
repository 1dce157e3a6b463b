// Connects a server to its journal, to the reads of it, and to the transfer of its files. A client agent never loads
// this.
import type { Agent } from "../../agent/agent.ts";
import { traitsOf } from "../../host/traits.ts";
import type { Peer } from "../../rpc/wire/peer-calls.ts";
import type { JournalHost } from "./journal/host.ts";
import { Journal } from "./journal/journal.ts";
import { PastReads } from "./journal/past-reads.ts";
import { JOURNAL_TOPICS } from "./journal/rows.ts";
import { JournalTransfer } from "./journal/fetch-segments.ts";

/** Call it before the server starts. */
export function attachJournal({ config, platform, timers, logs, network, server, serverRole }: Agent): void {
  const log: JournalHost["log"] = (level, message, fields) => logs.log(level, "agent.server", message, fields);
  const host = { platform, timers, log, journal: config.journal };
  const peers = (): Peer[] =>
    server.raft.configuration.servers
      .filter(({ id, witness }) => id !== config.nodeId && witness !== true)
      .map(({ id, address }) => ({ id, address: serverRole.forming.directory.addressOf(id) ?? address }))
      .sort((a, b) => Number(b.id === server.leader) - Number(a.id === server.leader));
  const journal: Journal = new Journal(
    host,
    () => server.state,
    () => transfer,
  );
  const transfer =
    journal.isOn && !traitsOf(platform).isOnlyServer
      ? new JournalTransfer({ ...host, client: network.client, peers, index: () => server.state.lastIndex }, journal)
      : null;
  const reads = new PastReads(host, server, journal);
  server.store.recorder = journal;
  server.requests.past = reads;
  server.add({
    serve: (dispatcher) => transfer?.serve(dispatcher),
    changed(_changes, _topics, index) {
      if (journal.mark.lastIndex === index) server.watches.notify(JOURNAL_TOPICS, index);
    },
    stop() {
      journal.stop();
      reads.stop();
      transfer?.stop();
    },
  });
}
