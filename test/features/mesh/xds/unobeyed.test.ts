// A field without effect is named by `config write`, the log and `doctor`. every-field.test.ts has all such fields.
import assert from "node:assert/strict";
import { test } from "node:test";
import { readConfigEntry } from "../../../../src/features/mesh/endpoints/config-entry.ts";
import { unobeyedInEntry } from "../../../../src/features/mesh/xds/resources/unobeyed.ts";
import { utf8 } from "../../../../src/util/bytes.ts";
import { manage, newToken, READ_AGENT, ROOT, withServer } from "../../../agent/acl/fixture.ts";
import { run } from "../../../cli/fake-io.ts";
import type { TestAgent } from "../../../support/agent.ts";
import { eventually } from "../../../support/eventually.ts";
import { FakeClient } from "./fake-client.ts";

const EnvoyExtensions = [{ Name: "builtin/property-override" }];
const IGNORED = /EnvoyExtensions \\?"builtin\/property-override\\?" is not supported, and has no effect/;

const cli = (server: TestAgent, line: string, entry: object = {}) =>
  run(
    line,
    async ({ method, url, headers, body }) => {
      const { status, text } = await server.fetch(
        method,
        url.pathname + url.search,
        body || undefined,
        Object.fromEntries(headers),
      );
      return { status, body: text };
    },
    (io) => void io.files.set("entry.json", utf8(JSON.stringify(entry))),
  );

const findings = async (server: TestAgent, token = ROOT): Promise<string> =>
  JSON.parse((await cli(server, `doctor -format=json -token=${token}`)).out)
    .Findings.filter(({ Check }: { Check: string }) => Check === "mesh-rules")
    .map(({ Severity, Problem }: Record<string, string>) => `${Severity} ${Problem}`)
    .join("\n");

test("an extension in an entry is named when it is written, and by `doctor` until it is gone", () =>
  withServer(async (server) => {
    const write = (more: object) =>
      cli(server, `config write -token=${ROOT} entry.json`, { Kind: "service-defaults", Name: "vault", ...more });
    const { code, err } = await write({ EnvoyExtensions });
    assert.equal(code, 0);
    assert.match(err, IGNORED);
    assert.match(JSON.stringify(server.platform.logs), IGNORED);
    assert.match(
      await findings(server),
      /^warning service-defaults\/vault: EnvoyExtensions "builtin\/property-override"/,
    );
    const { secret } = await newToken(server, `${READ_AGENT} operator = "read"`);
    assert.equal(
      await findings(server, secret),
      "warning Sidecars do not obey 1 entry or proxy as written. Kinds: service-defaults.",
    );
    for (const guard of [{ ...EnvoyExtensions[0], Required: true }, { Name: "builtin/lua" }]) {
      assert.match((await write({ EnvoyExtensions: [guard] })).err, /all traffic is denied/);
      assert.match(await findings(server), /^critical .* all traffic is denied/);
    }
    assert.deepEqual([(await write({ Protocol: "http" })).err, await findings(server)], ["", ""]);
  }));

test("one in a registration is named by `doctor`, and by the log when its sidecar connects", () =>
  withServer(async (server) => {
    const Connect = { SidecarService: { Proxy: { EnvoyExtensions } } };
    await manage(server, "PUT", "agent/service/register", { Name: "web", Port: 80, Connect });
    assert.match(await findings(server), /^warning proxy\/web-sidecar-proxy: EnvoyExtensions/);
    const client = new FakeClient(server.agent, { proxy: "web-sidecar-proxy", token: ROOT });
    await eventually("it is logged", () => IGNORED.test(JSON.stringify(server.platform.logs)));
    client.handler.closed();
  }));

test("an entry is judged without the entries that it relies on", () => {
  const said = (entry: object): string =>
    unobeyedInEntry(readConfigEntry({ Name: "web", ...entry }))
      .map(({ message }) => message)
      .join();
  const Destination = { Addresses: ["db.example.com"], Port: 5432 };
  assert.match(said({ Kind: "service-defaults", Destination }), /^Destination .* no gateways.*docs\/way-in\.md/);
  const to = { Service: "api", ServiceSubset: "v2" };
  const router = (PathRegex: string) => ({
    Kind: "service-router",
    Routes: [{ Match: { HTTP: { PathRegex } }, Destination: to }],
  });
  for (const entry of [
    router("/a.*"),
    {
      Kind: "service-splitter",
      Splits: [
        { Weight: 50, ...to },
        { Weight: 50, ServiceSubset: "v1" },
      ],
    },
    { Kind: "service-resolver", Redirect: to },
    {
      Kind: "service-resolver",
      Subsets: { v1: { OnlyPassing: true } },
      Failover: { v1: { Targets: [to, { Datacenter: "dc2" }] } },
    },
    { Kind: "service-intentions", Name: "*", Sources: [{ Name: "*", Action: "deny" }] },
    { Kind: "proxy-defaults", Name: "global", Config: { protocol: "http", envoy_prometheus_bind_addr: ":9102" } },
    { Kind: "mesh", Name: "" },
  ])
    assert.equal(said(entry), "", JSON.stringify(entry));
  assert.match(said(router("/(")), /PathRegex/);
  assert.match(said({ Kind: "service-resolver", Failover: { "*": { Targets: [{ Peer: "far" }] } } }), /peer/i);
  assert.match(said({ Kind: "terminating-gateway" }), /there are no gateways/);
  const tls = (Incoming: object, Outgoing: object = {}): string => said({ Kind: "mesh", TLS: { Incoming, Outgoing } });
  const only = (suite: string) => ({ CipherSuites: [`TLS_ECDHE_${suite}`] });
  const strong = only("ECDSA_WITH_AES_256_GCM_SHA384");
  assert.equal(tls(strong, strong), "");
  assert.match(tls({ ...strong, TLSMaxVersion: "TLSv1_3" }), /no effect on TLS 1.3/);
  assert.match(tls(strong, { TLSMinVersion: "TLSv1_3" }), /no effect on TLS 1.3/);
  assert.match(tls(only("RSA_WITH_AES_256_GCM_SHA384")), /no ECDSA suite/);
  assert.match(tls(strong, only("ECDSA_WITH_AES_128_GCM_SHA256")), /shares no suite/);
});

test("a gateway mode is named once", () => {
  const MeshGateway = { Mode: "local" };
  const said = (entry: object) => unobeyedInEntry(readConfigEntry(entry)).map(({ message }) => message);
  for (const entry of [
    { Kind: "service-defaults", Name: "web" },
    { Kind: "proxy-defaults", Name: "global" },
  ])
    assert.deepEqual(said({ ...entry, MeshGateway }), [
      "MeshGateway.Mode is not supported, so other datacenters are called directly (see docs/way-in.md)",
    ]);
  const UpstreamConfig = { Overrides: [{ Name: "db", MeshGateway }] };
  assert.match(said({ Kind: "service-defaults", Name: "web", UpstreamConfig }).join("\n"), /^.*"db".*MeshGateway.*$/);
});

test("`doctor` says how to mend suites that the directions do not share", () =>
  withServer(async (server) => {
    const only = (bits: string) => ({ CipherSuites: [`TLS_ECDHE_ECDSA_WITH_AES_${bits}`] });
    const TLS = { Incoming: only("256_GCM_SHA384"), Outgoing: only("128_GCM_SHA256") };
    await manage(server, "PUT", "config", { Kind: "mesh", TLS });
    const { out } = await cli(server, `doctor -format=json -token=${ROOT}`);
    assert.match(out, /List an ECDSA suite/);
    assert.doesNotMatch(out, /Enforce it elsewhere/);
  }));
