import assert from "node:assert/strict";
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:http2";
import { connect as connectTcp, createServer } from "node:net";
import { connect as connectHttp2 } from "node:http2";
import { join } from "node:path";
import { after, test } from "node:test";
import { surviveGoaway } from "../../../../runtimes/node/grpc/deno-goaway.ts";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import { TYPE_URLS } from "../../../../src/features/mesh/xds/resources/source.ts";
import { ENVOY_VERSIONS } from "../../../../src/types/envoy-versions.ts";
import { eventually, temporaryDir } from "../../../support/eventually.ts";
import { freePorts } from "../../../support/ports.ts";
import { testAuthority } from "../../../support/test-authority.ts";
import { requestBytes, responseJson } from "../../../support/xds-messages.ts";
import { bareCall, frame } from "./client.ts";

const runtime = "Bun" in globalThis ? "bun" : "Deno" in globalThis ? "deno" : "node";
const { startAgent } = (await import(
  `../../../../runtimes/${runtime}/index.ts`
)) as typeof import("../../../../runtimes/node/index.ts");

const dir = temporaryDir();
after(() => dir.remove());

const freePort = async () => (await freePorts(1))[0]!;

async function takePort() {
  const server = createServer();
  const port = await freePort();
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  return { port, free: () => new Promise<number>((done) => server.close(() => done(port))) };
}

async function agentWith(name: string, config: Record<string, unknown>) {
  const dataDir = join(dir.path, name);
  const agent = await startAgent({ dataDir, config: { ...config, log_file: join(dir.path, `${name}.log`) } });
  const log = () => {
    const files = readdirSync(dir.path).filter((file) => file.startsWith(name) && file.endsWith(".log"));
    return files.map((file) => readFileSync(join(dir.path, file), "utf8")).join("");
  };
  const reload = async () => assert.equal((await agent.fetch("/v1/agent/reload", { method: "PUT" })).status, 200);
  const reported = async () => {
    const { xDS, DebugConfig: shown } = (await agent.client.agent.self()).value;
    return JSON.parse(JSON.stringify([xDS, shown.GRPCPort, shown.GRPCAddrs, shown.GRPCTLSPort, shown.GRPCTLSAddrs]));
  };
  return { ...agent, reported, log, reload, [Symbol.asyncDispose]: agent.close };
}

/** Asks for the endpoints of a service. Returns the call once it has them, or null if the connection is refused. */
async function subscribe(to: { port: number } | { path: string }, tls?: ConnectionOptions) {
  const at = { host: "127.0.0.1", ...to };
  const socket = tls ? connectTls({ ...at, servername: "agent", ALPNProtocols: ["h2"], ...tls }) : connectTcp(at);
  const isOpen = await new Promise((resolve) =>
    socket.on("error", () => resolve(false)).once(tls ? "secureConnect" : "connect", () => resolve(true)),
  );
  if (!isOpen) return null;
  const session = connect("http://agent", { createConnection: () => socket }).on("error", () => {});
  const call = bareCall(session);
  let hasEnded = false;
  void call.ended.then(() => {
    hasEnded = true;
    session.destroy();
  });
  const request = { node: { id: "test" }, type_url: TYPE_URLS.endpoints, resource_names: ["api"] };
  call.stream.write(frame(requestBytes(request)));
  await eventually("a response or the end", () => hasEnded || call.messages().length > 0);
  if (hasEnded) return null;
  assert.equal(responseJson(call.messages()[0]!).resources[0]?.cluster_name, "api");
  return call;
}

test("an agent serves xDS on its port and its socket, and ends the streams when it stops", async () => {
  const port = await freePort();
  const path = join(dir.path, "grpc.sock");
  await using agent = await agentWith("plain", {
    ports: { grpc: port, http: await freePort() },
    addresses: { grpc: `127.0.0.1 unix://${path}` },
    limits: { http_max_conns_per_client: 1 },
  });
  const calls = [await subscribe({ port }), await subscribe({ path })];
  assert.equal(await subscribe({ port }), null);
  await eventually("the log", () => /refused a connection.*http_max_conns_per_client/.test(agent.log()));
  await agent.close();
  for (const call of calls) assert.equal(await call?.ended, "14 The agent is stopping");
  assert.equal(await subscribe({ port }), null);
});

test("a connection without calls makes room for a new one", async (t) => {
  const port = await freePort();
  await using agent = await agentWith("full", {
    ports: { grpc: port, http: await freePort() },
    limits: { http_max_conns_per_client: 1 },
  });
  const idle = connectHttp2(`http://127.0.0.1:${port}`).on("error", () => {});
  surviveGoaway(idle);
  t.after(() => idle.destroy());
  await new Promise((served) => idle.once("remoteSettings", served));
  const call = await eventually("room for a call", () => subscribe({ port }));
  await eventually("the idle connection ends", () => idle.closed || idle.destroyed);
  await agent.close();
  assert.equal(await call.ended, "14 The agent is stopping");
});

test("an agent starts without the gRPC ports that it cannot open, and a reload tries them again", async () => {
  const { pem, issue } = await testAuthority(dir.path);
  const { files } = await issue("agent");
  const taken = await takePort();
  const tlsPort = await freePort();
  const cert_file = join(dir.path, "late.pem");
  await using agent = await agentWith("faulty", {
    ports: { grpc: taken.port, grpc_tls: tlsPort, http: await freePort() },
    tls: { grpc: { ...files, cert_file } },
  });
  await eventually("the log", () => /ports\.grpc_tls stays closed.*late\.pem/.test(agent.log()));
  assert.match(agent.log(), /WARN.*ports\.grpc stays closed.*the port is in use/);
  assert.deepEqual(await agent.reported(), [null, -1, [], -1, []]);
  await taken.free();
  copyFileSync(files.cert_file, cert_file);
  await agent.reload();
  await eventually("the TLS port", () => subscribe({ port: tlsPort }, { ca: pem }));
  assert.ok(await subscribe({ port: taken.port }));
  assert.deepEqual(await agent.reported(), [
    { SupportedProxies: { envoy: ENVOY_VERSIONS }, Port: tlsPort, Ports: { Plaintext: taken.port, TLS: tlsPort } },
    taken.port,
    [`tcp://127.0.0.1:${taken.port}`],
    tlsPort,
    [`tcp://127.0.0.1:${tlsPort}`],
  ]);

  const http = await freePort();
  await using clashing = await agentWith("clashing", { ports: { http, grpc: http } });
  assert.equal((await fetch(`http://127.0.0.1:${http}/v1/status/leader`)).status, 200);
  await eventually("the log", () => /ports\.grpc stays closed.*the port is in use/.test(clashing.log()));
});

test("the TLS port verifies callers, and a reload replaces its certificate unless the new one is bad", async () => {
  const ours = await testAuthority(dir.path);
  const other = await testAuthority(dir.path);
  const { files } = await ours.issue("agent");
  const caller = await ours.issue("a");
  const stranger = await other.issue("agent");
  const port = await freePort();
  await using agent = await agentWith("tls", {
    ports: { grpc_tls: port },
    tls: { grpc: { ...files, verify_incoming: true } },
  });
  const trusted = { ca: ours.pem, cert: caller.cert, key: caller.key };
  const first = await subscribe({ port }, trusted);
  assert.ok(first);
  assert.equal(await subscribe({ port }), null);
  assert.equal(await subscribe({ port }, { ca: ours.pem }), null);
  assert.equal(await subscribe({ port }, { ca: ours.pem, cert: stranger.cert, key: stranger.key }), null);

  writeFileSync(files.cert_file, stranger.cert);
  await agent.reload();
  await eventually("the log", () => /keeps its earlier TLS settings.*is not the key of/.test(agent.log()));
  assert.ok(await subscribe({ port }, trusted));
  writeFileSync(files.key_file, stranger.key);
  await agent.reload();
  assert.ok(await subscribe({ port }, { ...trusted, ca: other.pem }));
  await agent.close();
  assert.match(await first.ended, /^14 /);
});
