// Listens for calls over TLS, and prints its port. It then calls each port that it reads, and prints the channel
// bindings that the two ends have. Its argument is the certificate's files, as JSON.
import { createInterface } from "node:readline";
import { listenPeers } from "../../../../runtimes/node/peers.ts";
import type { PeerHandle } from "../../../../runtimes/peer-call-limits.ts";
import { eventually } from "../../../support/eventually.ts";
import { holder, LOCAL } from "./support.ts";

const TIMEOUT_MS = 20_000;
const path = "/rpc/1/forward";
const body = Uint8Array.of(1);

const tls = holder({ ...JSON.parse(process.argv[2]!), verify_incoming: true, verify_outgoing: true });
const tellBinding: PeerHandle = (_path, _body, _from, connection) => Promise.resolve(connection?.binding ?? body);
console.log(String((await listenPeers(tellBinding, { ...LOCAL, security: tls.callSecurity() })).port));

const peers = tls.peers!;
for await (const port of createInterface({ input: process.stdin })) {
  const planned = { address: `127.0.0.1:${port}`, path, body, datacenter: undefined, tracker: undefined };
  await peers.call(planned.address, path, body, TIMEOUT_MS);
  await eventually("a stream with a binding", () => peers.connectionFor!(planned) !== null);
  const connection = peers.connectionFor!(planned)!;
  console.log(connection.binding.toHex(), (await connection.call(path, body, TIMEOUT_MS)).toHex());
}
process.exit(0);
