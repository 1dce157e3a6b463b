// Compares the CPU time of writing an ASCII reply to a socket as Latin-1 and as UTF-8. It decides LACKS_LATIN1_SHORTCUT
// in runtimes/node/workarounds.ts. Only the call of `write` is counted, and the two encodings take turns.
//   node bench/cluster/reply-encoding.ts        (or bun, or deno run -A)
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";

const ROUNDS = 2000;
const server = createServer((reader) => reader.resume());
await once(server.listen(0, "127.0.0.1"), "listening");
const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
await once(socket, "connect");

console.log("   bytes  Latin-1 µs    UTF-8 µs   ratio");
for (const bytes of [2000, 20_000, 200_000]) {
  const body = JSON.stringify("x".repeat(bytes));
  const spent = { latin1: 0, utf8: 0 };
  for (let round = 0; round < ROUNDS; round++)
    for (const encoding of ["latin1", "utf8"] as const) {
      const written = Promise.withResolvers<unknown>();
      const before = process.cpuUsage();
      socket.write(`HTTP/1.1 200 OK\r\nX-Consul-Index: ${round}\r\n\r\n${body}`, encoding, written.resolve);
      const { user, system } = process.cpuUsage(before);
      spent[encoding] += (user + system) / ROUNDS;
      await written.promise;
      await new Promise(setImmediate);
    }
  const cells = [spent.latin1, spent.utf8].map((us) => us.toFixed(1).padStart(12)).join("");
  console.log(`${String(bytes).padStart(8)}${cells}${(spent.latin1 / spent.utf8).toFixed(2).padStart(8)}`);
}
socket.end();
server.close();
