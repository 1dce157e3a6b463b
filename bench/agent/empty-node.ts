// A baseline server on Node: returns a fixed 360-byte HTTP body and echoes DNS questions.
import { createSocket } from "node:dgram";
import { createServer } from "node:http";

const [http, dns] = process.argv.slice(2).map(Number);
const body = "x".repeat(360);
const headers = ["Content-Type", "application/json", "Content-Length", String(body.length)];
createServer((_request, response) => {
  response.writeHead(200, headers);
  response.end(body);
}).listen(http, "127.0.0.1");

const socket = createSocket("udp4");
socket.on("message", (packet, from) => {
  // Set the QR bit to mark a response.
  packet[2] = (packet[2] as number) | 0x80;
  socket.send(packet, from.port, from.address);
});
socket.bind(dns, "127.0.0.1");
