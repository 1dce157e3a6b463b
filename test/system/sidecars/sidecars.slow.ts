// Real sidecars, started by `connect envoy`, carry TCP, HTTP and gRPC between services under ACLs.
import assert from "node:assert/strict";
import { connect } from "node:net";
import { join } from "node:path";
import { createServer as createTlsServer, type TLSSocket } from "node:tls";
import { after, before, describe, test } from "node:test";
import { Client, credentials, Server, ServerCredentials, status as grpcStatus } from "@grpc/grpc-js";
import { loadPki } from "../../../src/features/ca/pki/index.ts";
import { envoyUnavailable } from "../../support/envoy.ts";
import { eventually, within } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import {
  call,
  dial,
  exchange,
  firstBytes,
  freePort,
  httpApp,
  intentions,
  rawRequest,
  type Sidecar,
  Site,
  speaks,
  statusIn,
  tcpApp,
} from "./mesh.ts";

const skip = envoyUnavailable();
const ROOT = "the-management-token";
const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT, agent: ROOT } };
const same = (bytes: Buffer): Buffer => bytes;
const allow = (HTTP: object, more: object = {}) => ({ Action: "allow", HTTP, ...more });
const deny = (HTTP: object) => ({ Action: "deny", HTTP });

/** A root whose key the test has, so that it can sign identities that an agent never would. */
async function newAuthority() {
  const pki = await loadPki();
  const terms = { serial: 1n, notBeforeMs: Date.now() - 3_600_000, notAfterMs: Date.now() + 365 * 86_400_000 };
  const key = await pki.generateKey();
  const PrivateKeyPEM = await pki.generateKey();
  const cert = await pki.createAuthority(key, { commonName: "test", ...terms });
  const authority = await pki.openAuthority(cert, key);
  const publicKey = await pki.publicKeyOf(PrivateKeyPEM);
  const issue = async (uri: string) => ({
    PrivateKeyPEM,
    CertPEM: await authority.issue(publicKey, { ...terms, uris: [uri] }),
  });
  return { key, cert, issue };
}

describe("sidecars with the tokens of their service identities", { skip }, () => {
  let site: Site, root: Awaited<ReturnType<typeof newAuthority>>;
  let web: Sidecar, db: Sidecar, api: Sidecar;
  let toDb: number, toApi: number, toGreeter: number, toQuery: number, toFake: number, exposed: number;
  let apiPort: number, upstreams: object[], apiProxy: object;
  const greeter = new Server();

  /** Sends a request straight to the public listener of "api". */
  const direct = async (from: string, ...request: Parameters<typeof rawRequest>): Promise<number> =>
    statusIn(await firstBytes(dial(api.port, await site.leaf(from)), rawRequest(...request)));
  const becomes = (status: number, path = "/"): Promise<unknown> =>
    eventually(`${path} gives ${status}`, async () => (await call(toApi, path)).status === status);

  before(async () => {
    root = await newAuthority();
    const ca_config = { private_key: root.key, root_cert: root.cert };
    site = await Site.start({ config: { acl, connect: { enabled: true, ca_config } }, token: ROOT });
    [toDb, toApi, toGreeter, toQuery, toFake, exposed] = (await freePorts(6)) as [
      number,
      number,
      number,
      number,
      number,
      number,
    ];
    await site.write(speaks("api", "http", { LocalRequestTimeoutMs: 1500 }), speaks("greeter", "grpc"));
    await site.ask("POST", "query", { Name: "any-db", Service: { Service: "db" } });
    const policy = { Name: "query", Rules: 'query "any-db" { policy = "read" }' };
    await site.ask("PUT", "acl/policy", policy);
    greeter.register(
      "/t.Greeter/Hello",
      ({ request }: { request: Buffer }, reply: (error: null, bytes: Buffer) => void) => reply(null, request),
      same,
      same,
      "unary",
    );
    const greeterPort = await new Promise((bound) =>
      greeter.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (_, port) => bound(port)),
    );
    apiPort = await site.serve(httpApp("api"));
    apiProxy = { Expose: { Paths: [{ Path: "/health", ListenerPort: exposed, LocalPathPort: apiPort }] } };
    upstreams = [
      { DestinationName: "db", LocalBindPort: toDb },
      { DestinationName: "api", LocalBindPort: toApi },
      { DestinationName: "greeter", LocalBindPort: toGreeter },
      { DestinationName: "fake", LocalBindPort: toFake },
      { DestinationName: "any-db", DestinationType: "prepared_query", LocalBindPort: toQuery },
    ];
    const start = async (Name: string, Port: unknown, proxy: object = {}): Promise<Sidecar> => {
      const token = await site.ask("PUT", "acl/token", {
        ServiceIdentities: [{ ServiceName: Name }],
        Policies: [{ Name: "query" }],
      });
      return site.sidecar({ Name, Port }, proxy, token.SecretID);
    };
    const dbPort = await site.serve(tcpApp("db"));
    [db, api] = await Promise.all([
      start("db", dbPort),
      start("api", apiPort, apiProxy),
      start("greeter", greeterPort),
    ]);
    web = await start("web", 0, { Upstreams: upstreams });
  });

  after(() => (greeter.forceShutdown(), site.stop()));

  test("TCP: a denied client reads nothing, and a deny leaves time to the open connections", async () => {
    assert.equal(await firstBytes(toDb), "");
    await site.write(intentions("db", { web: "allow" }));
    await eventually("web reaches db", async () => (await firstBytes(toDb)) === "db");
    const open = connect(toDb, "127.0.0.1");
    assert.equal(await exchange(open), "db");
    const other = await site.leaf("other");
    assert.equal(await firstBytes(dial(db.port, other)), "");
    await site.write(intentions("db", { web: "allow", other: "allow" }));
    await eventually("other reaches db", async () => (await firstBytes(dial(db.port, other))) === "db");
    assert.equal(await db.stat("listener_manager.listener_modified"), 0);
    // A session from the time when it was allowed must not let it back in.
    const earlier = dial(db.port, other, { maxVersion: "TLSv1.2" }) as TLSSocket;
    await exchange(earlier);
    const resumed = { maxVersion: "TLSv1.2", session: earlier.getSession() };
    earlier.destroy();
    await site.write(intentions("db", { web: "allow" }));
    await eventually("other is refused", async () => (await firstBytes(dial(db.port, other))) === "");
    assert.equal(await firstBytes(dial(db.port, other, resumed)), "");
    assert.equal(await firstBytes(open, "still here"), "still here");
    await db.until("listener_manager.listener_modified", (count) => count === 1);
  });

  test("a prepared query is an upstream", async () => {
    await eventually("the query finds db", async () => (await firstBytes(toQuery)) === "db");
  });

  test("only a service's certificate from the mesh's authority gets in, even with a wildcard", async () => {
    await site.write(intentions("api", { "*": "allow" }));
    await becomes(200);
    assert.equal(await direct("anybody", "/"), 200);
    assert.equal(await firstBytes(api.port, rawRequest("/")).then(statusIn), 0);
    assert.equal(await firstBytes(dial(api.port), rawRequest("/")), "");
    const statusAs = async (uri: string, signer = root): Promise<number> =>
      statusIn(await firstBytes(dial(api.port, await signer.issue(uri)), rawRequest("/")));
    const { TrustDomain } = await site.ask("GET", "connect/ca/roots");
    const id = `spiffe://${TrustDomain}/ns/default/dc/elsewhere/svc/web`;
    assert.equal(await statusAs(id), 200);
    assert.equal(await statusAs(id, await newAuthority()), 0);
    const paths = ["/agent/client/dc/dc1/id/n1", "/ns/other/dc/dc1/svc/web", "/ns/default/dc/dc1/svc/a/svc/web"];
    for (const uri of [
      id.replace(".consul", "-consul"),
      id.replace("//", "//x"),
      ...paths.map((path) => `spiffe://${TrustDomain}${path}`),
    ])
      assert.equal(await statusAs(uri), 0, uri);
  });

  test("a sidecar refuses a server that has the certificate of another service", async () => {
    const serve = async (as: string): Promise<void> => {
      const { CertPEM: cert, PrivateKeyPEM: key } = await site.leaf(as);
      const Port = await site.serve(
        createTlsServer({ cert, key }, (socket) => socket.on("error", () => {}).end(`${as} ${socket.servername}`)),
      );
      await site.ask("PUT", "agent/service/register", {
        Name: "fake",
        Address: "127.0.0.1",
        Port,
        Connect: { Native: true },
      });
    };
    await serve("fake-2");
    await eventually("the handshake fails", async () => {
      assert.equal(await firstBytes(toFake), "");
      return [...(await web.stats("fake.*fail_verify_san")).values()].some(Boolean);
    });
    await serve("fake");
    const { TrustDomain } = await site.ask("GET", "connect/ca/roots");
    assert.equal(
      await eventually("it connects", async () => (await firstBytes(toFake)) || null),
      `fake fake.default.dc1.internal.${TrustDomain}`,
    );
  });

  test("HTTP: the service learns who calls, and the caller cannot forge that", async () => {
    const forged = "x-forwarded-client-cert";
    assert.match((await call(toApi)).headers[forged], /URI=spiffe:\/\/[^;,]+\/dc\/dc1\/svc\/web$/);
    const socket = dial(api.port, await site.leaf("other"));
    const reply = await firstBytes(socket, rawRequest("/", "GET", [[forged, "URI=admin"]]));
    assert.match(reply, /svc\/other/);
    assert.doesNotMatch(reply, /admin/);
  });

  test("HTTP: WebSockets pass, and the local timeout holds", async () => {
    const upgrade = rawRequest("/", "GET", [
      ["connection", "upgrade"],
      ["upgrade", "websocket"],
    ]);
    assert.equal(statusIn(await firstBytes(toApi, upgrade)), 101);
    assert.equal(await direct("web", "/never"), 504);
  });

  test("HTTP: a denied path or header cannot be disguised", async () => {
    const rules = [
      deny({ PathPrefix: "/admin" }),
      deny({ PathExact: "/a/b" }),
      deny({ PathRegex: "/re/[0-9]", Methods: ["PUT"] }),
      deny({ Header: [{ Name: "x-role", Exact: "root" }] }),
      allow({ PathPrefix: "/" }),
    ];
    await site.write(intentions("api", { web: rules }));
    await becomes(403, "/admin");
    for (const path of ["/x/../admin", "/x/%2e%2e/admin", "/./admin", "/%61dmin", "/x\\..\\admin", "http://api/admin"])
      assert.equal(await direct("web", path), 403, path);
    for (const values of [["root"], ["a", "root"], ["root", "a"], ["a,root"], ["a, root, b"], ["root,a"]])
      assert.equal(
        await direct(
          "web",
          "/",
          "GET",
          values.map((value) => ["X-Role", value]),
        ),
        403,
        values.join("|"),
      );
    assert.equal(await direct("web", "/", "GET", [["x-role", "rooted, groot"]]), 200);
    assert.equal(
      await direct("web", "/admin", "GET", [
        ["connection", "upgrade"],
        ["upgrade", "websocket"],
      ]),
      403,
    );

    const disguised = ["//admin", "/%2fadmin", "/%5Cadmin", "/x%2F..%2Fadmin", "/x/%2e%2e%2fadmin", "/x/..;/admin"];
    for (const path of [...disguised, "/a//b", "/a%2Fb", "/a/.%2Fb", "//re/1"])
      assert.equal(await direct("web", path, path === "//re/1" ? "PUT" : "GET"), 403, path);
    for (const path of ["//x", "/x/a%2Fb", "/x/http://y/admin", "/a//b/c", "/x/..y%2F", "/x?a=%2F..%2F"])
      assert.equal(await direct("web", path), 200, path);
    const RequestNormalization = {
      MergeSlashes: true,
      PathWithEscapedSlashesAction: "REJECT_REQUEST",
      HeadersWithUnderscoresAction: "REJECT_REQUEST",
    };
    await site.write({
      Kind: "mesh",
      HTTP: { SanitizeXForwardedClientCert: true, Incoming: { RequestNormalization } },
    });
    await eventually("slashes are merged", async () => (await direct("web", "//x", "PUT")) === 200);
    assert.equal(await direct("web", "//admin"), 403);
    assert.equal(await direct("web", "/x%2F..%2Fadmin"), 400);
    assert.equal(await direct("web", "/", "GET", [["x_role", "root"]]), 400);
    assert.doesNotMatch(await firstBytes(dial(api.port, await site.leaf("web")), rawRequest("/")), /client-cert/);
  });

  test("the mesh entry sets the versions and the suites of TLS", async () => {
    const leaf = await site.leaf("web");
    const passes = async (options: object): Promise<boolean> =>
      statusIn(await firstBytes(dial(api.port, leaf, options), rawRequest("/"))) === 200;
    const old = (bits: string) => ({ maxVersion: "TLSv1.2", ciphers: `ECDHE-ECDSA-AES${bits}` });
    await site.write({
      Kind: "mesh",
      TLS: { Incoming: { CipherSuites: ["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"] } },
    });
    await eventually("other suites are refused", async () => !(await passes(old("128-GCM-SHA256"))));
    assert.ok(await passes(old("256-GCM-SHA384")));
    await site.write({ Kind: "mesh", TLS: { Incoming: { TLSMinVersion: "TLSv1_3" } } });
    await eventually("TLS 1.2 is refused", async () => !(await passes(old("256-GCM-SHA384"))));
    await becomes(200);
  });

  test("an exposed path needs no certificate, and exposes nothing else", async () => {
    assert.equal((await call(exposed, "/health")).name, "api");
    for (const path of ["/", "/health/../admin", "/healthy"])
      assert.equal(statusIn(await firstBytes(exposed, rawRequest(path))), 404);
  });

  test("a rule that cannot be enforced denies its traffic, and says why", async () => {
    await site.write({ Kind: "jwt-provider", Name: "okta", JSONWebKeySet: { Local: { JWKS: "e30=" } } });
    const JWT = { Providers: [{ Name: "okta" }] };
    const rules = [
      allow({ PathPrefix: "/jwt" }, { JWT }),
      deny({ PathRegex: "/(", Methods: ["PUT"] }),
      allow({ PathPrefix: "/" }),
    ];
    await site.write(intentions("api", { web: rules }));
    await becomes(403, "/jwt");
    assert.deepEqual([await direct("web", "/", "PUT"), await direct("web", "/")], [403, 200]);
    await site.reports("api", "denied", /Permissions\[0\]\.JWT/);
    await site.reports("api", "denied", /Permissions\[1\]\.HTTP\.PathRegex/);
    await site.write(intentions("api", { web: "allow" }, { JWT }));
    await becomes(403);
    await site.reports("api", "denied", /"api": JWT/);

    await site.write(intentions("api", { web: "allow" }));
    await becomes(200);
    await site.register(
      { Name: "api", Port: apiPort },
      { ...apiProxy, Config: { envoy_public_listener_json: "{}" } },
      api.port,
    );
    await becomes(403);
    await site.reports("api", "denied", /envoy_public_listener_json/);
    await site.register({ Name: "api", Port: apiPort }, apiProxy, api.port);
    await becomes(200);
  });

  test("gRPC: each method has its own permission", async (t) => {
    const client = new Client(`127.0.0.1:${toGreeter}`, credentials.createInsecure(), { "grpc.enable_http_proxy": 0 });
    t.after(() => client.close());
    const ask = (method: string): Promise<unknown> =>
      new Promise((done) =>
        client.makeUnaryRequest(`/t.Greeter/${method}`, same, same, Buffer.from("hi"), (error, reply) =>
          done(error?.code ?? String(reply)),
        ),
      );
    assert.equal(await ask("Hello"), grpcStatus.PERMISSION_DENIED);
    await site.write(intentions("greeter", { web: [allow({ PathExact: "/t.Greeter/Hello" })] }));
    await eventually("the call passes", async () => (await ask("Hello")) === "hi");
    assert.equal(await ask("Other"), grpcStatus.PERMISSION_DENIED);
  });

  test("a service and an upstream can use Unix sockets, and requests are logged", async (t) => {
    const inner = join(site.agent.dir, "app.sock");
    const outer = join(site.agent.dir, "up.sock");
    const app = httpApp("over a socket").listen(inner);
    t.after(() => app.close());
    const Upstreams = [{ DestinationName: "db", LocalBindSocketPath: outer, LocalBindSocketMode: "0600" }];
    const AccessLogs = { Enabled: true, TextFormat: "logged %REQ(:PATH)% %RESPONSE_CODE%" };
    await site.register(
      { Name: "api", Port: apiPort },
      { LocalServiceSocketPath: inner, Upstreams, AccessLogs },
      api.port,
    );
    await site.write(intentions("db", { web: "allow", api: "allow" }));
    await eventually("the socket answers", async () => (await call(toApi, "/seen")).name === "over a socket");
    await eventually("api reaches db", async () => (await firstBytes(connect(outer))) === "db");
    await eventually(
      "the request is logged",
      async () => (await call(toApi, "/seen")) && api.log().includes("logged /seen 200\n"),
    );
    await site.register({ Name: "api", Port: apiPort }, apiProxy, api.port);
    await eventually("the port answers again", async () => (await call(toApi)).name === "api");
  });

  test("upstreams that cannot be served are reported, and spare the others", async () => {
    const [toNew, spare, far] = (await freePorts(3)) as [number, number, number];
    const more = [
      { DestinationName: "twin", LocalBindAddress: "127.0.0.1", LocalBindPort: web.port },
      { DestinationName: "named", LocalBindAddress: "localhost", LocalBindPort: spare },
      { DestinationName: "peered", DestinationPeer: "far", LocalBindPort: spare },
      { DestinationName: "lost", Datacenter: "nowhere", LocalBindPort: far },
      { DestinationName: "db", Datacenter: "dc1", LocalBindPort: toNew, Config: { limits: { max_connections: 5 } } },
    ];
    await site.register({ Name: "web" }, { Upstreams: [...upstreams, ...more] }, web.port);
    await within(10_000, "the new upstream works", async () => (await firstBytes(toNew)) === "db");
    for (const problem of [/"twin".*same address/, /"named".*not an IP/, /"peered".*DestinationPeer/, /"nowhere"/])
      await site.reports("web", "denied", problem);
    await site.assertNothingRejected();
  });

  test("intentions still change after Envoy has rejected the listeners", async () => {
    const taken = [{ DestinationName: "db", LocalBindPort: apiPort }];
    await site.register(
      { Name: "api", Port: apiPort },
      { Upstreams: taken, AccessLogs: { Enabled: true, TextFormat: "%NO_SUCH%" } },
      api.port,
    );
    await api.until("listener_manager.lds.update_rejected", (count) => count > 0);
    await site.write(intentions("api", { web: "deny", other: "allow" }));
    await becomes(403);
    assert.equal(await direct("other", "/"), 200);
  });

  test("traffic goes on, and stays guarded, while the agent is down", async () => {
    const stranger = await site.leaf("stranger");
    const other = await site.leaf("other");
    await site.agent.kill();
    await Promise.all(
      [web, db, api].map((envoy) => envoy.until("control_plane.connected_state", (state) => state === 0)),
    );
    assert.equal(await firstBytes(toDb), "db");
    assert.equal(await firstBytes(dial(db.port, stranger)), "");
    assert.equal(statusIn(await firstBytes(dial(api.port, other), rawRequest("/"))), 200);
    assert.equal((await call(toApi)).status, 403);
  });
});

for (const runtime of ["bun", "deno"] as const)
  test(`an agent on ${runtime} drives a sidecar`, { skip }, async (t) => {
    const site = await Site.start({}, runtime);
    t.after(() => site.stop());
    await site.write(speaks("api", "http"));
    // The service calls itself, so one Envoy is both ends.
    const port = await freePort();
    await site.sidecar(
      { Name: "api", Port: await site.serve(httpApp("api")) },
      { Upstreams: [{ DestinationName: "api", LocalBindPort: port }] },
    );
    await eventually("it answers", async () => (await call(port)).name === "api");
    await site.write(intentions("api", { api: [deny({ PathExact: "/no" })] }));
    await eventually("the path is denied", async () => (await call(port, "/no")).status === 403);
    assert.equal((await call(port, "/yes")).status, 200);
    await site.assertNothingRejected();
  });
