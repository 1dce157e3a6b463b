// Puts cases on a real agent, and starts the edge client, gRPC clients and an Envoy sidecar for them.
import assert from "node:assert/strict";
import { createServer as createHttpServer } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import { createServer } from "node:net";
import type { TestContext } from "node:test";
import { createSecureContext, createServer as createTlsServer } from "node:tls";
import { NoInstanceError } from "../../../src/client/index.ts";
import { createClient } from "../../../src/client/routing/index.ts";
import { freePorts } from "../../support/ports.ts";
import { LIBRARIES } from "../grpc/libraries.ts";
import { apiOf } from "../grpc/scene.ts";
import { Site } from "../sidecars/mesh.ts";
import type { Case, CaseRequest } from "./cases.ts";
import { type Arrival, type Caller, nameOf, stage, whole } from "./stage.ts";

/** The first byte of a TLS handshake. */
const TLS_HANDSHAKE = 0x16;
/** The start of the first line of HTTP/2. */
const HTTP2 = "PRI *";
const prefixOf = (at: number): string => `c${at}-`;

/** The clients that can send a request of a case, by name. */
export type ClientsFor = (at: number, request: CaseRequest) => Map<string, Caller>;

/**
 * Plays the instance at this index of every case. Its one port takes HTTP/1.1 from the edge client, HTTP/2 from gRPC,
 * and TLS from the sidecar.
 */
function startInstance(site: Site, cases: readonly Case[], index: number): Promise<number> {
  const http = createHttpServer({ keepAliveTimeout: 0 }, ({ url, headers }, reply) =>
    reply.setHeader("x-own", "own").end(JSON.stringify({ index, path: url, headers })),
  );
  const grpc = createHttp2Server().on("stream", (stream) => {
    stream.on("error", () => {}).resume();
    stream.respond({ ":status": 200, "content-type": "application/grpc" }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": 0 }));
    stream.end(Buffer.from([0, 0, 0, 0, `${index}`.length, ...Buffer.from(`${index}`)]));
  });
  const tls = createTlsServer({
    SNICallback(name, done) {
      const at = Number(/\bc(\d+)-/.exec(name)?.[1]);
      site.leaf(prefixOf(at) + cases[at].instances[index].service).then(
        ({ CertPEM: cert, PrivateKeyPEM: key }) => done(null, createSecureContext({ cert, key })),
        (error: Error) => done(error),
      );
    },
  }).on("secureConnection", (socket) => http.emit("connection", socket));
  return site.serve(
    createServer({ noDelay: true }, (socket) =>
      socket.once("data", (first: Buffer) => {
        socket.pause().unshift(first);
        const server = first[0] === TLS_HANDSHAKE ? tls : first.toString().startsWith(HTTP2) ? grpc : http;
        server.emit("connection", socket);
        if (server === http) socket.resume();
      }),
    ),
  );
}

/** All of it stops with the test. */
export async function startClients(t: TestContext, cases: readonly Case[]): Promise<ClientsFor> {
  const site = await Site.start();
  t.after(() => site.stop());
  t.mock.method(console, "warn", () => {});
  const edge = createClient({ address: site.agent.base });
  t.after(() => edge.close());
  const count = Math.max(...cases.map(({ instances }) => instances.length));
  const ports = await Promise.all(Array.from({ length: count }, (_, index) => startInstance(site, cases, index)));
  for (const [at, each] of cases.entries()) await stage(edge, prefixOf(at), each, (index) => ports[index]);
  const local = await freePorts(cases.length);
  const Upstreams = local.map((LocalBindPort, at) => ({ DestinationName: `${prefixOf(at)}api`, LocalBindPort }));
  const [libraries] = await Promise.all([
    apiOf(site.agent.base).callers(t, LIBRARIES),
    site.sidecar({ Name: "caller" }, { Upstreams }),
  ]);
  await site.assertNothingRejected();

  return (at, request) => {
    const service = `${prefixOf(at)}api`;
    const { instances, isHttpOnly } = cases[at];
    const { path, ...init } = whole(request);
    const arrivalOf = async (response: Response): Promise<Arrival> => {
      const text = await response.text();
      if (text === "no healthy upstream") return { to: "none" };
      assert.equal(response.status, 200, text);
      const { index, path: got, headers } = JSON.parse(text);
      return { to: nameOf(instances[index]), path: got, headers: new Headers(headers), returned: response.headers };
    };
    const clients = new Map<string, Caller>();
    clients.set("edge", () =>
      // Watches of all cases would exceed the agent's limit on connections.
      edge
        .discover(service, { background: false })
        .fetch(path, init)
        .then(arrivalOf, (error: unknown) =>
          error instanceof NoInstanceError ? { to: "none" } : Promise.reject(error),
        ),
    );
    clients.set("Envoy", () => fetch(`http://127.0.0.1:${local[at]}${path}`, init).then(arrivalOf));
    if (!isHttpOnly && init.method === "POST" && !path.includes("?"))
      for (const library of libraries)
        clients.set(`gRPC for ${library.name}`, async () => {
          const [outcome] = await library.call(service, 1, init.headers, path);
          if (outcome.startsWith("!14 ")) return { to: "none" };
          assert.match(outcome, /^\d+$/);
          return { to: nameOf(instances[Number(outcome)]) };
        });
    return clients;
  };
}
