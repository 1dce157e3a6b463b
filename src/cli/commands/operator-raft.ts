// `operator raft`: lists and removes the servers of the Raft configuration, and transfers leadership. Consul lacks the
// other two commands: `recover` restores a lost quorum, and `keep` lets a stray serve as a cluster of its own.
import type { CliCommand } from "../command.ts";
import { CliError } from "../command.ts";
import { attempt, errorText } from "../error-text.ts";
import { columns } from "../table.ts";
import { operatorRaftRecover } from "./operator-raft-recover.ts";

const listPeers: CliCommand = {
  name: "operator raft list-peers",
  synopsis: "Lists the servers of the Raft configuration",
  http: "datacenter",
  async run(call) {
    const { operator } = await call.client();
    try {
      const { Servers } = (await operator.raftConfiguration(call.reads)).value;
      const leaderIndex = Servers.find(({ Leader }) => Leader)?.LastIndex;
      const rows = Servers.map((server) => [
        server.Node,
        server.ID,
        server.Address,
        server.Leader ? "leader" : "follower",
        String(server.Voter),
        server.ProtocolVersion || "<=1",
        String(server.LastIndex),
        server.Leader || leaderIndex === undefined ? "-" : trail(leaderIndex - server.LastIndex),
      ]);
      const header = ["Node", "ID", "Address", "State", "Voter", "RaftProtocol", "Commit Index", "Trails Leader By"];
      call.print(columns([header, ...rows]));
    } catch (error) {
      throw new CliError(`Error getting peers: ${errorText(error)}`, { cause: error });
    }
    return 0;
  },
};

function trail(commits: number): string {
  return `${commits} ${commits === 1 ? "commit" : "commits"}`;
}

const removePeer: CliCommand = {
  name: "operator raft remove-peer",
  synopsis: "Removes a server from the Raft configuration",
  help: `Removes a server that is gone and did not leave, by its id or its address.
Prefer "force-leave" when the server is still a member.`,
  flags: [
    { name: "address", type: "string", placeholder: "address", usage: "Address and port, as list-peers shows it." },
    { name: "id", type: "string", placeholder: "id", usage: "Id, as list-peers shows it." },
  ],
  http: "datacenter",
  async run(call) {
    const id = call.flags.string("id");
    const address = call.flags.string("address");
    if (id === "" && address === "")
      throw new CliError("Error removing peer: an address or id is required for the peer to remove");
    if (id !== "" && address !== "") throw new CliError("Error removing peer: cannot give both an address and id");
    const { operator } = await call.client();
    await attempt("Error removing peer", () => operator.raftRemovePeer(id === "" ? { address } : { id }));
    call.print(id === "" ? `Removed peer with address "${address}"` : `Removed peer with id "${id}"`);
    return 0;
  },
};

const transferLeader: CliCommand = {
  name: "operator raft transfer-leader",
  synopsis: "Transfers leadership to another server",
  flags: [
    {
      name: "id",
      type: "string",
      placeholder: "id",
      usage: "The ID of the new leader. Without it, the leader picks one.",
    },
  ],
  http: "datacenter",
  async run(call) {
    const { operator } = await call.client();
    const done = await attempt("Error transfering leadership", () =>
      operator.raftTransferLeader(call.flags.string("id") || undefined),
    );
    if (!done) throw new CliError("Error transfering leadership: the leader did not hand over");
    call.print("Success");
    return 0;
  },
};

const keep: CliCommand = {
  name: "operator raft keep",
  synopsis: "Keeps a fenced server as a cluster of its own",
  help: `A server that has started a cluster alone is fenced if another cluster lists
it as a voter. Run this against that server if it should not rejoin the other
cluster. It then serves its own data, and is not fenced again.

Apps and agents that reach it will miss the other cluster's keys and locks.`,
  http: "agent",
  async run(call) {
    const { operator } = await call.client();
    await attempt("Error keeping the server", () => operator.raftKeep());
    call.print("This server now serves as a cluster of its own.");
    call.print(
      'If the other cluster still lists it, run "proconsul operator raft remove-peer -address=ADDRESS" there.',
    );
    return 0;
  },
};

export const operatorRaft: readonly CliCommand[] = [listPeers, removePeer, transferLeader, operatorRaftRecover, keep];
