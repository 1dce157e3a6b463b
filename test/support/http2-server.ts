// A program that runs two HTTP/2 echo servers, plain and TLS, and prints their ports. Replies have a trailer. It always
// runs on Node, because a GOAWAY can crash a plain Deno 2.9 server: see runtimes/node/grpc/deno-goaway.ts.
import { createSecureServer, createServer, type Http2Server, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import { certificate } from "./certificate.ts";

function echo(stream: ServerHttp2Stream, headers: object): void {
  const path = (headers as Record<string, string>)[":path"];
  stream.on("error", () => {});
  stream.respond({ ":status": 200, "x-path": path }, { waitForTrailers: true });
  stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
  stream.pipe(stream);
}

async function listening(server: Http2Server): Promise<number> {
  await new Promise<void>((resolve) => server.on("stream", echo).listen(0, "127.0.0.1", resolve));
  return (server.address() as AddressInfo).port;
}

console.log(JSON.stringify([await listening(createServer()), await listening(createSecureServer(certificate()))]));
// Exit when the test process does, even if it crashes.
process.stdin.on("end", () => process.exit()).resume();
