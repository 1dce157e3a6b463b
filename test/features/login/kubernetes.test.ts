import assert from "node:assert/strict";
import { test } from "node:test";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { httpProbeBy } from "../../../runtimes/node/checks/http-transport.ts";
import type { MethodDefinition } from "../../../src/features/login/config-and-algorithms.ts";
import type { HttpProbeRequest } from "../../../src/platform.ts";
import { certificate } from "../../support/certificate.ts";
import { signer, World } from "./support.ts";

const JWT = "eyJoZWFk.eyJib2R5.c2lnbmVk";
const tls = certificate();
const method = (Host = "k8s.test", CACert = tls.cert): MethodDefinition => ({
  Type: "kubernetes",
  Config: { Host, CACert, ServiceAccountJWT: "our.own.jwt" },
});
const ACCEPTED = { authenticated: true, user: { username: "system:serviceaccount:shop:web", uid: "u1" } };

function cluster(status: object, annotations = {}): { world: World; seen: HttpProbeRequest[] } {
  const seen: HttpProbeRequest[] = [];
  const world = new World({
    takesCaCert: true,
    async request(request) {
      seen.push(request);
      const { body } = Response.json(request.method === "POST" ? { status } : { metadata: { annotations } });
      return { status: 201, reason: "", body };
    },
  });
  return { world, seen };
}

test("a Kubernetes login runs a TokenReview, and takes the name from the service account's annotation", async () => {
  const { world, seen } = cluster(ACCEPTED, { "consul.hashicorp.com/service-name": "store" });
  const { serviceaccount } = await world.authenticator.verify(method(), JWT);
  assert.deepEqual(serviceaccount, { namespace: "shop", name: "store", uid: "u1" });
  assert.deepEqual(
    seen.map(({ url }) => url),
    [
      "https://k8s.test/apis/authentication.k8s.io/v1/tokenreviews",
      "https://k8s.test/api/v1/namespaces/shop/serviceaccounts/web",
    ],
  );
  assert.equal(JSON.parse(seen[0]!.body).spec.token, JWT);
  for (const { headers, followRedirects } of seen) {
    assert.equal(new Headers(headers).get("Authorization"), "Bearer our.own.jwt");
    assert.equal(followRedirects, false);
  }
});

test("Kubernetes login: the token is not sent to a redirect target", async () => {
  let requests = 0;
  const world = new World({
    takesCaCert: true,
    request: async () => (requests++, { status: 307, reason: "", body: null, location: "https://other.test" }),
  });
  await world.refuses(method(), JWT, /is a redirect/);
  assert.equal(requests, 1);
});

test("JWKS: the HTTP client of Node, Bun and Deno follows a redirect", async () => {
  const ours = await signer();
  const server = createServer(tls, ({ url }, response) => {
    if (url === "/moved") response.end(JSON.stringify({ keys: [ours.jwk] }));
    else response.writeHead(302, { location: "/moved" }).end();
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  try {
    const probe = httpProbeBy({});
    const world = new World({ ...probe, request: (asked) => probe.request({ ...asked, tlsServerName: "svc.test" }) });
    const Config = { JWKSURL: `https://127.0.0.1:${(server.address() as AddressInfo).port}`, JWKSCACert: tls.cert };
    await world.authenticator.verify({ Type: "jwt", Config }, await ours.sign());
  } finally {
    server.close();
    server.closeAllConnections?.();
  }
});

test("Kubernetes login: only an authenticated service account logs in", async () => {
  const cases: [object, RegExp][] = [
    [{ user: ACCEPTED.user }, /did not accept/],
    [{ ...ACCEPTED, error: `bad token ${JWT}` }, /did not accept/],
    [{ ...ACCEPTED, user: { username: "ops" } }, /not belong to a service account/],
    [{ ...ACCEPTED, user: { username: "system:serviceaccount:..:web" } }, /not belong to a service account/],
  ];
  for (const [status, message] of cases) await cluster(status).world.refuses(method(), JWT, message);
});

test("an auth method is refused without any request if the runtime cannot use its CA certificate", async () => {
  const world = new World();
  for (const each of [method(), { Type: "jwt", Config: { JWKSURL: "https://idp.test", JWKSCACert: tls.cert } }]) {
    await assert.rejects(world.authenticator.check(each), /cannot use the auth method's CA certificate/);
  }
  await world.refuses(method(), JWT, /CA certificate/);
  assert.equal(world.requests.length, 0);
});

test("a login's JWT is sent only to a server with the configured CA and the right name", async () => {
  let requests = 0;
  const server = createServer(tls, (request, response) => {
    requests += 1;
    request.resume().on("end", () => response.end(JSON.stringify({ status: ACCEPTED })));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  try {
    const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const probe = httpProbeBy({});
    const named = new World({ ...probe, request: (asked) => probe.request({ ...asked, tlsServerName: "svc.test" }) });
    assert.equal((await named.authenticator.verify(method(host), JWT)).serviceaccount?.name, "web");
    await named.refuses(method(host, certificate().cert), JWT, /cannot get a token review/);
    await new World(probe).refuses(method(host), JWT, /cannot get a token review/);
    assert.equal(requests, 2);
  } finally {
    server.close();
    server.closeAllConnections?.();
  }
});
