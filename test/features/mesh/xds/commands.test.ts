import assert from "node:assert/strict";
import { test } from "node:test";
import { manage, ROOT, withServer } from "../../../agent/acl/fixture.ts";
import { run } from "../../../cli/fake-io.ts";
import { FakeClient } from "./fake-client.ts";

const withPorts = (Plaintext: number, TLS: number) => () => ({ body: { xDS: { Ports: { Plaintext, TLS } } } });

test("xds bootstrap finds the gRPC port, and holds the token", async () => {
  const found = await run("xds bootstrap -token=secret -http-addr=[::1]:8500", withPorts(8502, 8503));
  assert.deepEqual(JSON.parse(found.out), {
    authorities: { consul: {}, proconsul: {}, "[::1]:8502": {}, "127.0.0.1:8502": {}, "localhost:8502": {} },
    xds_servers: [{ server_uri: "[::1]:8502", channel_creds: [{ type: "insecure" }], server_features: ["xds_v3"] }],
    node: { id: "grpc", locality: {}, metadata: { "x-consul-token": "secret" } },
  });
  const secure = await run("xds bootstrap -grpc-ca-file=ca.pem", withPorts(8502, 8503), (io) => (io.env.PWD = "/app"));
  const [{ server_uri, channel_creds }] = JSON.parse(secure.out).xds_servers;
  assert.equal(server_uri, "127.0.0.1:8503");
  assert.deepEqual(channel_creds, [{ type: "tls", config: { ca_certificate_file: "/app/ca.pem" } }]);
  const given = await run("xds bootstrap -grpc-addr=agent.example:9000");
  assert.deepEqual([JSON.parse(given.out).xds_servers[0].server_uri, given.lines], ["agent.example:9000", []]);
});

test("xds bootstrap says what to do about a missing port, a missing right and wrong flags", async () => {
  const cases = [
    ["", withPorts(-1, -1), /Set ports\.grpc/],
    ["", () => ({ body: {} }), /Set ports\.grpc/],
    ["", () => ({ status: 403, body: "Permission denied" }), /-grpc-addr can give.*Permission denied/],
    ["-grpc-addr=nowhere", {}, /must be a host and a port/],
    ["-grpc-addr=host:70000", {}, /must be a host and a port/],
    ["api", {}, /need -envoy/],
    ["-envoy -poll -http-addr=https://example.com", {}, /give -ca-file/],
  ] as const;
  for (const [flags, answer, advice] of cases) {
    const { code, out, err } = await run(`xds bootstrap ${flags}`, answer);
    assert.deepEqual([code, out], [1, ""]);
    assert.match(err, advice);
  }
});

test("xds status and xds show print what a client made of its resources", () =>
  withServer(async (server) => {
    const xds = (line: string) =>
      run(`xds ${line} -token=${ROOT}`, async ({ method, url, headers }) => {
        const { status, text } = await server.fetch(
          method,
          url.pathname + url.search,
          undefined,
          Object.fromEntries(headers),
        );
        return { status, body: text };
      });
    assert.match((await xds("status")).err, /no xDS clients/);
    await manage(server, "PUT", "agent/service/register", { Name: "api", Port: 80 });
    new FakeClient(server.agent, { services: ["api"], token: ROOT }).rejects = "cluster";
    await server.advance(5000);
    for (const line of ["status", "status -service=api"]) {
      const { code, out } = await xds(line);
      assert.equal(code, 2);
      assert.match(
        out,
        /1 +app +grpc +- +192\.0\.2\.1 +gRPC Go .* rejected\n\n1 \(app\).*:\n +rejected cluster: not to my/,
      );
    }
    assert.equal(JSON.parse((await xds("status -format=json")).out)[0].Name, "app");
    assert.match((await xds("show app")).out, /\nroute api \(accepted\)\n{\n {2}"name": "api"/);
    assert.equal(JSON.parse((await xds("show 1 -format=json")).out).Sent.length, 3);
    assert.match((await xds("show 2")).err, /No xDS client/);
    assert.match((await xds("status -service=api -node=nowhere")).err, /No agent is named/);
  }));
