// The command line and the typed client against a real HTTPS server, with certificates from `tls cert create`.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createPlainServer } from "node:http";
import type { ServerOptions } from "node:https";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { checkedFetch as transport } from "../../runtimes/node/cli/fetch.ts";
import { loadClientOptions } from "../../runtimes/node/cli/io.ts";
import { createClient } from "../../src/client/index.ts";
import { text } from "../../src/util/bytes.ts";
import type { Ran } from "./fake-io.ts";
import { run } from "./fake-io.ts";

type Env = Record<string, string>;

const files = new Map<string, Uint8Array>([["empty", new Uint8Array(0)]]);
const cli = (line: string, env: Env = {}, agoMs: number = 60_000): Promise<Ran> =>
  run(line, {}, (io) => Object.assign(io, { files, env, transport, wall: () => Date.now() - agoMs }));

const WEEK_MS = 7 * 86_400_000;
await cli("tls ca create", {}, 2 * WEEK_MS);
await cli("tls ca create -domain=other -common-name=other");
await cli("tls cert create -server -additional-ipaddress=127.0.0.9");
await cli("tls cert create -server -dc=expired -days=1", {}, WEEK_MS);
await cli("tls cert create -cli");
const CA = "consul-agent-ca.pem";
const CERT = "dc1-cli-consul-0.pem";
const KEY = "dc1-cli-consul-0-key.pem";
files.set("cas/a.pem", files.get("other-agent-ca.pem")!).set("cas/more/b.pem", files.get(CA)!);
const pem = (name: string): string => text(files.get(name)!);
const MUTUAL: ServerOptions = { ca: pem(CA), requestCert: true, rejectUnauthorized: true };

async function withServer(dc: string, options: ServerOptions, act: (env: Env) => Promise<void>): Promise<void> {
  const pair = { cert: pem(`${dc}-server-consul-0.pem`), key: pem(`${dc}-server-consul-0-key.pem`) };
  const server = createServer({ ...pair, ...options }, (_, reply) => void reply.end('["dc1"]'));
  await new Promise<void>((resolve) => void server.listen(0, "127.0.0.1", resolve));
  try {
    await act({ CONSUL_HTTP_SSL: "true", CONSUL_HTTP_ADDR: `127.0.0.1:${(server.address() as AddressInfo).port}` });
  } finally {
    server.close();
    server.closeAllConnections();
  }
}

async function expect(base: Env, rows: [flags: string, env: Env, error?: RegExp][]): Promise<void> {
  for (const [flags, env, error] of rows) {
    const { code, out, err } = await cli(`catalog datacenters ${flags}`, { ...base, CONSUL_CACERT: CA, ...env });
    assert.deepEqual([code, out], error ? [1, ""] : [0, "dc1\n"], `${flags} ${JSON.stringify(env)} ${err}`);
    assert.match(err, error ?? /^$/);
  }
}

test("the CLI requires the agent's certificate to have a trusted CA and the right name", () =>
  withServer("dc1", {}, (env) =>
    expect(env, [
      ["", {}],
      ["", { CONSUL_CACERT: "", CONSUL_CAPATH: "cas" }],
      ["", { CONSUL_CACERT: "", CONSUL_HTTP_SSL_VERIFY: "false" }],
      ["-tls-server-name=localhost", { CONSUL_CACERT: "" }, /unknown authority. Set -ca-file/],
      ["-ca-file=other-agent-ca.pem", {}, /unknown authority/],
      ["-ca-file=empty", {}, /no PEM-encoded certificate/],
      ["-tls-server-name=server.dc1.consul", { CONSUL_TLS_SERVER_NAME: "other" }],
      ["", { CONSUL_TLS_SERVER_NAME: "other" }, /Set -tls-server-name/],
      ["", { CONSUL_TLS_SERVER_NAME: "server.dc1.consul:8501" }],
      ["", { CONSUL_HTTP_ADDR: `http://${env["CONSUL_HTTP_ADDR"]}` }],
      ["", { CONSUL_HTTP_ADDR: `https://${env["CONSUL_HTTP_ADDR"]}`, CONSUL_HTTP_SSL: "false" }],
      ["-tls-server-name=127.0.0.9", {}],
      ["-tls-server-name=127.0.0.8", {}, /Set -tls-server-name/],
    ]),
  ));

test("the CLI refuses an agent's expired certificate", () =>
  withServer("expired", {}, (env) => expect(env, [["", {}, /x509: .*certificate has expired/]])));

test("the CLI validates its client certificate and presents it to the agent", () =>
  withServer("dc1", MUTUAL, (env) =>
    expect(env, [
      [`-client-cert=${CERT} -client-key=${KEY}`, {}],
      ["", { CONSUL_CLIENT_CERT: CERT, CONSUL_CLIENT_KEY: KEY }],
      ["", {}, /-client-cert and -client-key/],
      [`-client-cert=${CA} -client-key=${KEY}`, {}, /does not belong/],
      [`-client-cert=${KEY} -client-key=${KEY}`, {}, /not a PEM certificate/],
      [`-client-cert=${CERT} -client-key=${CERT}`, {}, /not an unencrypted PEM key/],
    ]),
  ));

test("loadClientOptions gives the typed client the same TLS connection as the CLI", () =>
  withServer("dc1", MUTUAL, async (env) => {
    const directory = mkdtempSync(join(tmpdir(), "proconsul-https-"));
    try {
      for (const name of [CA, CERT, KEY]) writeFileSync(join(directory, name), pem(name));
      const settings = { certFile: join(directory, CERT), keyFile: join(directory, KEY) };
      const client = createClient(await loadClientOptions(settings, { ...env, CONSUL_CACERT: join(directory, CA) }));
      assert.deepEqual((await client.transport.read("catalog/datacenters")).value, ["dc1"]);
      await assert.rejects(createClient(await loadClientOptions(settings, env)).status.leader(), { status: 0 });
    } finally {
      rmSync(directory, { recursive: true });
    }
  }));

test("with CONSUL_HTTP_SSL, no token is sent in plain text to an http:// address", async () => {
  const tokens: unknown[] = [];
  const plain = createPlainServer(({ headers }, reply) => {
    tokens.push(headers["x-consul-token"]);
    reply.end('["dc1"]');
  });
  await new Promise<void>((resolve) => void plain.listen(0, "127.0.0.1", resolve));
  const address = `http://127.0.0.1:${(plain.address() as AddressInfo).port}`;
  try {
    const env = { CONSUL_HTTP_SSL: "1", CONSUL_HTTP_ADDR: address, CONSUL_HTTP_TOKEN: "secret" };
    await expect(env, [["", {}, /"https:/]]);
    await assert.rejects(createClient(await loadClientOptions({ address }, env)).status.leader(), { status: 0 });
    assert.deepEqual(tokens, []);
  } finally {
    plain.close();
    plain.closeAllConnections();
  }
});

test("the CLI's environment variables mean the same as in Consul", async () => {
  const rows: [Env, address: string, token?: string][] = [
    [{ CONSUL_HTTP_ADDR: ":8600" }, "http://127.0.0.1:8600"],
    [{ CONSUL_HTTP_ADDR: "unix:///run/c.sock", CONSUL_HTTP_SSL: "T" }, "https://localhost"],
    [{ CONSUL_HTTP_TOKEN_FILE: "/dev/null", CONSUL_HTTP_TOKEN: "t" }, "http://127.0.0.1:8500", "t"],
  ];
  for (const [env, address, token] of rows) {
    const options = await loadClientOptions({}, env);
    assert.deepEqual([options.address, options.token], [address, token]);
  }
});
