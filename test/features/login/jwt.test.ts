import assert from "node:assert/strict";
import { test } from "node:test";
import { importPKCS8, SignJWT, UnsecuredJWT } from "jose";
import type { MethodDefinition } from "../../../src/features/login/config-and-algorithms.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import { certificate } from "../../support/certificate.ts";
import { NOW, signer, World } from "./support.ts";

const [ours, other] = await Promise.all([signer("ES256", "1"), signer("ES256", "2")]);
const method = (Config: Record<string, unknown>): MethodDefinition => ({ Type: "jwt", Config });
const withKey = (more = {}): MethodDefinition => method({ JWTValidationPubKeys: [ours.pem], ...more });
const ISSUER = "https://idp.test";
const JWKS = method({ JWKSURL: `${ISSUER}/keys` });

test("JWT login: certificates and all types of static key are accepted", async () => {
  const { authenticator } = new World();
  const signers = await Promise.all(["RS256", "PS384", "ES256", "ES384", "ES512", "EdDSA"].map((alg) => signer(alg)));
  const { key, cert } = certificate();
  const all = method({ JWTValidationPubKeys: [...signers.map(({ pem }) => `\n${pem}\n`), cert] });
  await authenticator.check(all);
  for (const each of signers) await authenticator.verify(all, `${await each.sign()}\n`);
  const unsigned = new SignJWT({ iat: NOW }).setProtectedHeader({ alg: "ES256" });
  await authenticator.verify(all, await unsigned.sign(await importPKCS8(key, "ES256")));
  const damaged = method({ JWTValidationPubKeys: [ours.pem, ours.pem.replace(/\n.{8}/, "\n")] });
  await assert.rejects(authenticator.check(damaged), /Invalid Auth Method: JWTValidationPubKeys\[1\]/);
});

test("JWT login: wrong signatures, algorithms and forms are refused", async () => {
  const world = new World();
  const unsecured = new UnsecuredJWT({ iat: NOW }).encode();
  const cases: [string, RegExp][] = [
    [await other.sign(), /signature/],
    [(await ours.sign()).replace(/\..*\./, `.${unsecured.split(".")[1]}.`), /signature/],
    [await new SignJWT({ iat: NOW }).setProtectedHeader({ alg: "HS256" }).sign(utf8(ours.pem)), /signed with one of/],
    [`${unsecured}AAAA`, /signed with one of/],
    [unsecured, /a signed JWT/],
    ["", /a signed JWT/],
    ["a.b.c", /header is malformed/],
    ["a".repeat(70_000), /longer than/],
  ];
  for (const [jwt, message] of cases) await world.refuses(withKey(), jwt, message);
  await world.refuses(withKey({ JWTSupportedAlgs: ["RS256"] }), await ours.sign(), /one of: RS256 /);
});

test("JWT login: times, leeways, issuer and audience are checked", async () => {
  const world = new World();
  const cases: [claims: object, config: object, refusal?: RegExp][] = [
    [{ exp: NOW - 60 }, {}],
    [{ exp: NOW - 61 }, {}, /expired/],
    [{ exp: NOW - 1 }, { ClockSkewLeeway: -1 }, /expired/],
    [{ nbf: NOW + 60 }, {}],
    [{ nbf: NOW + 61 }, {}, /not valid yet/],
    [{ nbf: NOW, iat: NOW + 61 }, {}, /not valid yet/],
    [{ iat: NOW - 210, exp: undefined }, {}],
    [{ iat: NOW - 211, exp: undefined }, {}, /expired/],
    [{ iat: NOW - 211, exp: undefined }, { ExpirationLeeway: "5m" }],
    [{ iat: undefined, exp: NOW + 210 }, {}],
    [{ iat: undefined, exp: NOW + 3600 }, {}, /not valid yet/],
    [{ iat: undefined, exp: NOW + 3600 }, { NotBeforeLeeway: "1h" }],
    [{ iat: undefined, exp: undefined }, {}, /at least one/],
    [{ exp: "never" }, {}, /must be a number/],
    [{ iss: "a" }, { BoundIssuer: "a" }],
    [{ iss: "b" }, { BoundIssuer: "a" }, /issuer/],
    [{}, { BoundIssuer: "a" }, /issuer/],
    [{ aud: ["x", "b"] }, { BoundAudiences: ["a", "b"] }],
    [{ aud: "ab" }, { BoundAudiences: "a" }, /audience/],
    [{}, { BoundAudiences: ["a"] }, /audience/],
    [{ aud: "a" }, {}, /needs BoundAudiences/],
  ];
  for (const [claims, config, refusal] of cases) {
    const jwt = await ours.sign(claims);
    await (refusal ? world.refuses(withKey(config), jwt, refusal) : world.authenticator.verify(withKey(config), jwt));
  }
});

test("JWT login: claims are mapped by name or by JSON Pointer", async () => {
  const world = new World();
  const mapped = withKey({
    ClaimMappings: { level: "level", "/a~1b/team": "team", "/groups/0": "first", constructor: "absent" },
    ListClaimMappings: { groups: "groups", level: "levels" },
  });
  const jwt = await ours.sign({ level: 7, "a/b": { team: "shop" }, groups: ["x", "", true] });
  const { value, list } = await world.authenticator.verify(mapped, jwt);
  assert.deepEqual({ ...value }, { level: "7", team: "shop", first: "x" });
  assert.deepEqual({ ...list }, { groups: ["x", "true"], levels: ["7"] });
  await world.refuses(mapped, await ours.sign({ level: {} }), /"level" must hold/);
});

test("JWKS: logins share a key fetch, and pick up added and withdrawn keys", async () => {
  const world = new World();
  const first = await ours.sign();
  const second = await other.sign();
  let keys = [ours.jwk];
  world.reply = () => Response.json({ keys });
  await Promise.all([first, first, first].map((jwt) => world.authenticator.verify(JWKS, jwt)));
  keys = [ours.jwk, other.jwk];
  await world.refuses(JWKS, second, /signature/);
  world.advance(5000);
  await world.authenticator.verify(JWKS, first);
  assert.equal(world.requests.length, 1);
  await world.authenticator.verify(JWKS, second);
  keys = [other.jwk];
  world.advance(600_000);
  await world.refuses(JWKS, first, /signature/);
  assert.equal(world.requests.length, 3);
});

test("JWKS: a key without an ID works, and stays cached for an hour during an outage", async () => {
  const world = new World();
  const unnamed = await signer();
  const jwt = await unnamed.sign();
  world.reply = () => Response.json({ keys: [ours.jwk, unnamed.jwk] });
  await world.authenticator.verify(JWKS, jwt);
  world.reply = () => new Response("", { status: 503 });
  world.advance(3_599_999);
  await world.authenticator.verify(JWKS, jwt);
  world.advance(1);
  await world.refuses(JWKS, jwt, /status 503/);
  assert.equal(world.requests.length, 2);
});

test("JWKS: bad, endless and slow replies fail the login", async () => {
  const world = new World();
  const jwt = await ours.sign();
  const stall = (): Promise<never> => new Promise(() => world.advance(5000));
  const cases: [World["reply"], RegExp][] = [
    [() => new Response(jwt), /not JSON/],
    [() => Response.json({ keys: 1 }), /not a JWK Set/],
    [() => Response.redirect(`${ISSUER}/moved`), /redirect/],
    [
      () => new Response(new ReadableStream({ pull: (stream) => stream.enqueue(new Uint8Array(65_536)) })),
      /larger than/,
    ],
    [stall, /within 5s/],
    [() => new Response(new ReadableStream({ pull: stall }, { highWaterMark: 0 })), /within 5s/],
  ];
  for (const [reply, message] of cases) {
    world.reply = reply;
    await world.refuses(JWKS, jwt, message);
    world.advance(5000);
  }
});

test("OIDC discovery finds the provider's keys and enforces its issuer", async () => {
  const world = new World();
  const discovery = method({ OIDCDiscoveryURL: ISSUER, JWTSupportedAlgs: ["ES256"] });
  const document = { issuer: ISSUER, jwks_uri: `${ISSUER}/keys` };
  const pages = { [`${ISSUER}/.well-known/openid-configuration`]: document, [document.jwks_uri]: { keys: [ours.jwk] } };
  world.reply = ({ url }) => Response.json(pages[url]);
  await world.authenticator.check(discovery);
  await world.authenticator.verify(discovery, await ours.sign({ iss: ISSUER, aud: "any" }));
  await world.refuses(discovery, await ours.sign({ iss: "others" }), /issuer/);
  await world.refuses(discovery, await ours.sign({ iss: ISSUER, exp: undefined }), /needs the claim exp/);
  document.jwks_uri = "http://idp.test/keys";
  await assert.rejects(world.authenticator.check(discovery), /must use https/);
  document.issuer = "others";
  await assert.rejects(world.authenticator.check(discovery), /must equal the issuer/);
});

/** Serves a provider at `issuer`. Like Kubernetes, it offers its keys only as a JWK Set. */
function provider(issuer: string, keys: object[], algorithms?: string[]): World {
  const world = new World();
  world.reply = ({ url, headers }) => {
    if (url !== `${issuer}/keys`)
      return Response.json({ issuer, jwks_uri: `${issuer}/keys`, id_token_signing_alg_values_supported: algorithms });
    return Response.json({ keys }, { status: headers.get("accept")?.includes("application/jwk-set+json") ? 200 : 406 });
  };
  return world;
}

test("OIDC discovery: the provider's algorithms apply unless the auth method lists its own", async () => {
  const [rsa, edwards] = await Promise.all([signer("RS256", "r"), signer("EdDSA", "e")]);
  const keys = [ours.jwk, rsa.jwk, edwards.jwk];
  const discovery = method({ OIDCDiscoveryURL: ISSUER });
  const claims = { iss: ISSUER };
  const world = provider(ISSUER, keys, ["ES256", "HS256", "none"]);
  for (const each of [ours, rsa]) await world.authenticator.verify(discovery, await each.sign(claims));
  await world.refuses(discovery, await edwards.sign(claims), /does not announce EdDSA/);
  const symmetric = await new SignJWT(claims).setProtectedHeader({ alg: "HS256" }).sign(utf8(ours.pem));
  await world.refuses(discovery, symmetric, /must be signed with/);
  const listed = method({ OIDCDiscoveryURL: ISSUER, JWTSupportedAlgs: ["EdDSA"] });
  await world.authenticator.verify(listed, await edwards.sign(claims));
  await world.refuses(listed, await ours.sign(claims), /one of: EdDSA /);
  await provider(ISSUER, keys).refuses(discovery, await ours.sign(claims), /does not announce ES256/);
});

test("OIDC discovery accepts an issuer without a URL scheme only from Google", async () => {
  const google = "https://accounts.google.com";
  const jwt = await ours.sign({ iss: "accounts.google.com" });
  for (const BoundIssuer of ["", google, "accounts.google.com"])
    await provider(google, [ours.jwk], ["ES256"]).authenticator.verify(
      method({ OIDCDiscoveryURL: google, BoundIssuer }),
      jwt,
    );
  for (const each of [jwt, await ours.sign({ iss: "idp.test" })])
    await provider(ISSUER, [ours.jwk], ["ES256"]).refuses(method({ OIDCDiscoveryURL: ISSUER }), each, /issuer/);
});

test("JWKS: only the JWT keys of a SPIFFE bundle are used", async () => {
  const world = provider(ISSUER, [
    { ...ours.jwk, use: "jwt-svid" },
    { ...other.jwk, use: "x509-svid" },
  ]);
  await world.authenticator.verify(JWKS, await ours.sign());
  await world.refuses(JWKS, await other.sign(), /no key/);
});

test("JWKS: redirects are followed, but never from HTTPS to HTTP", async () => {
  const jwt = await ours.sign();
  const through = (...locations: string[]): World => {
    const world = new World();
    world.reply = () => {
      const location = locations.shift();
      return location
        ? new Response(null, { status: 302, headers: { location } })
        : Response.json({ keys: [ours.jwk] });
    };
    return world;
  };
  const world = through("https://cdn.test/a/b", "c");
  await world.authenticator.verify(JWKS, jwt);
  assert.equal(world.requests.at(-1)?.url, "https://cdn.test/a/c");
  const plain = method({ JWKSURL: "http://idp.test/keys" });
  await through("/moved", ISSUER).authenticator.verify(plain, jwt);
  await through("http://idp.test/keys").refuses(JWKS, jwt, /unsafe URL/);
  await through(ISSUER, "http://idp.test/keys").refuses(plain, jwt, /unsafe URL/);
  await through("ftp://idp.test/keys").refuses(plain, jwt, /unsafe URL/);
});
