// Makes calls of the size of a snapshot's part, and prints the distinct outcomes. On Deno, each opens a connection.
import { httpPeers } from "../../../../runtimes/deno/peers.ts";

const peers = httpPeers();
const body = new Uint8Array(Uint32Array.from({ length: 300_000 }, (_, at) => at).buffer);
const outcomes = new Set<string>();
for (let call = 0; call < 60; call++)
  outcomes.add(
    await peers.call(process.argv[2]!, "/raft/1/snapshot", body, 60_000).then((reply) => reply.join(), String),
  );
console.log([...outcomes].join("\n"));
