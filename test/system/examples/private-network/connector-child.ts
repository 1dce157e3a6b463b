// Stands for cloudflared and for the machines' way to the internet. It runs on their network, and has only two Unix
// sockets to the Workers' side. It prints what became of each call, as a line of JSON.
// The codes are those of https://developers.cloudflare.com/workers-vpc/reference/troubleshooting/.
import { createServer, type IncomingMessage, request as httpRequest, type ServerResponse } from "node:http";
import { request as httpsRequest } from "node:https";
import { BlockList, connect, createServer as createTcpServer, isIPv4 } from "node:net";
import { pipeline } from "node:stream";
import { buffer } from "node:stream/consumers";

const [tunnelSocket, internetSocket, route] = process.argv.slice(2) as [string, string, string];
const routed = new BlockList();
routed.addSubnet(route.split("/")[0]!, Number(route.split("/")[1]));

async function carry(incoming: IncomingMessage, reply: ServerResponse): Promise<void> {
  const { "tunnel-url": given, "tunnel-service": service, ...headers } = incoming.headers;
  const { method } = incoming;
  const startedAt = Date.now();
  const url = new URL(given as string);
  // A VPC Service has its own host and port. A VPC Network takes them from the URL.
  const to = service === undefined ? url : new URL(`${url.protocol}//${service}`);
  const report = (outcome: string): void =>
    console.log(JSON.stringify({ startedAt, method, host: to.hostname, path: url.pathname, outcome }));
  const fail = (code: string): void => {
    report(code);
    if (!reply.headersSent) reply.writeHead(502, { "tunnel-error": code }).end();
  };
  const body = await buffer(incoming);
  if (service === undefined && !(isIPv4(to.hostname) && routed.check(to.hostname)))
    return fail("destination_not_found");

  const isSecure = url.protocol === "https:";
  let codeOfFailure = "connection_refused";
  const outgoing = (isSecure ? httpsRequest : httpRequest)({
    agent: false,
    host: to.hostname,
    port: to.port,
    servername: url.hostname,
    method,
    path: url.pathname + url.search,
    headers: { ...headers, host: url.host },
  });
  outgoing.on("socket", (socket) => {
    socket.once("connect", () => (codeOfFailure = "tls_certificate_error"));
    socket.once(isSecure ? "secureConnect" : "connect", () => {
      codeOfFailure = "connection_terminated";
      report("sent");
    });
  });
  outgoing.on("error", () => fail(codeOfFailure));
  outgoing.on("response", (answer) => {
    const { connection: _, ...answerHeaders } = answer.headers;
    buffer(answer).then(
      (bytes) => reply.writeHead(answer.statusCode!, answerHeaders).end(bytes),
      () => fail("http_response_incomplete"),
    );
  });
  outgoing.end(body);
}

createTcpServer((socket) => pipeline(socket, connect(internetSocket), socket, () => {})).listen(443);
createServer(
  { keepAliveTimeout: 0 },
  (incoming, reply) => void carry(incoming, reply).catch(() => reply.destroy()),
).listen(tunnelSocket);
