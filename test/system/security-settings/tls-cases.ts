// The cases of TLS, made for each block and the ports that it governs, and those of enrolment.
import assert from "node:assert/strict";
import { createPublicKey, generateKeyPairSync } from "node:crypto";
import { copyFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { connect, type ConnectionOptions } from "node:tls";
import { introduce } from "../../../src/features/ca/enrolment-call.ts";
import { newSigningRequest } from "../../../src/features/ca/signing-request.ts";
import { authorizing, introToken } from "../../features/ca/intro-token.ts";
import { holder } from "../../runtimes/node/tls/support.ts";
import { eventually } from "../../support/eventually.ts";
import { type TestAuthority, testAuthority, type TestCertificate } from "../../support/test-authority.ts";
import { accepts, type Case, type Flat, keyCase, newDir, type PortName } from "./trial.ts";

const ours = await testAuthority(newDir());
const other = await testAuthority(newDir());
const server = await ours.issue("server.dc1.consul");
const client = await ours.issue("client.dc1.consul");
const foreign = await other.issue("server.dc1.consul");

const under = (prefix: string, fields: object): Flat =>
  Object.fromEntries(Object.entries(fields).map(([key, value]) => [`${prefix}.${key}`, value]));

/** A server's certificate, for all ports. */
export const CERTIFICATE = under("tls.defaults", server.files);

const PORTS_OF: Record<string, PortName[]> = {
  defaults: ["server", "https", "grpc_tls"],
  internal_rpc: ["server"],
  https: ["https"],
  grpc: ["grpc_tls"],
};
const HTTP = "POST /rpc/1/forward HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: 0\r\n\r\n";
const HTTP2 = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/** Whether a port answers over TLS with anything but a demand for a certificate. */
function admits(name: PortName, port: number, options: ConnectionOptions): Promise<boolean> {
  const ALPNProtocols = [name === "grpc_tls" ? "h2" : "http/1.1"];
  const socket = connect({ host: "127.0.0.1", port, ca: ours.pem, ALPNProtocols, ...options });
  socket.on("error", () => {}).write(name === "grpc_tls" ? HTTP2 : HTTP);
  return new Promise<boolean>((done) =>
    socket.on("data", (data) => done(!String(data).startsWith("HTTP/1.1 496"))).on("close", () => done(false)),
  ).finally(() => socket.destroy());
}

function folderOf({ file }: TestAuthority): string {
  const dir = newDir();
  copyFileSync(file, join(dir, "ca.pem"));
  return dir;
}

function listenerCases(block: string, names: PortName[]): Case[] {
  const tried = (open: object, closed: object, options: ConnectionOptions, base: object = {}): Case => ({
    open: under(`tls.${block}`, open),
    closed: under(`tls.${block}`, closed),
    async passes(trial, settings) {
      const all = { "ports.https": true, "ports.grpc_tls": true, ...CERTIFICATE, ...under("tls.defaults", base) };
      const { ports } = await trial.start({ ...all, ...settings });
      const verdicts = await Promise.all(names.map((name) => admits(name, ports[name], options)));
      // A port that did not open would refuse too.
      for (const name of names) assert.ok(await accepts(ports[name]), `${name} is closed`);
      assert.equal(new Set(verdicts).size, 1, `${names} give ${verdicts}`);
      return verdicts[0]!;
    },
  });
  const pair = ({ files: { cert_file, key_file } }: TestCertificate) => ({ cert_file, key_file });
  const known = { cert: client.cert, key: client.key };
  const old = { maxVersion: "TLSv1.2" } as const;
  const byPath = { verify_incoming: true, ca_file: undefined, ca_path: folderOf(ours) };
  return [
    tried(pair(server), pair(foreign), {}),
    tried({}, { verify_incoming: true }, {}),
    tried({ ca_file: ours.file }, { ca_file: other.file }, known, { verify_incoming: true }),
    tried({ ca_path: folderOf(ours) }, { ca_path: folderOf(other) }, known, byPath),
    tried({}, { tls_min_version: "TLSv1_3" }, old),
    tried(
      {},
      { tls_cipher_suites: "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384" },
      { ...old, ciphers: "ECDHE-ECDSA-AES128-GCM-SHA256" },
    ),
    tried({}, { tls_ecdh_curves: ["P-384"] }, { ecdhCurve: "X25519" }),
  ];
}

/** Whether a client agent talks to a server with these settings. */
const calls =
  (ofServer: Flat): Case["passes"] =>
  async (trial, settings) => {
    const agent = await trial.client(await trial.start(ofServer), { "tls.defaults.ca_file": ours.file, ...settings });
    return (await agent.ask("PUT kv/a")).ok;
  };

const STATIC = "auto_config.authorization.static";
const rules = (authorizing() as { authorization: { static: { jwt_validation_pub_keys: string[] } } }).authorization
  .static;
const strangerKey = generateKeyPairSync("ec", { namedCurve: "P-256" }).publicKey.export({
  type: "spki",
  format: "pem",
});
const secondsFromNow = (seconds: number): number => Math.floor(Date.now() / 1000) + seconds;

/** Whether an intro token with these claims gets a certificate. */
const enrols =
  (claims: object = {}, base: object = {}): Case["passes"] =>
  async (trial, settings) => {
    const on = {
      "auto_config.authorization.enabled": true,
      "auto_encrypt.allow_tls": true,
      ...under(STATIC, { ...rules, ...base }),
    };
    const { ports } = await trial.start({ ...CERTIFICATE, ...on, ...settings });
    const { request } = await newSigningRequest({ kind: "node", name: "a" }, "dc1");
    const introduction = { node: "a", jwt: introToken({ sub: "a", ...claims }), csr: request.csr, wantsSettings: true };
    return introduce(holder({ ca_file: ours.file }).peers!, `127.0.0.1:${ports.server}`, introduction).then(
      Boolean,
      (error: Error) => {
        assert.match(error.message, /JWT|auto_config/);
        return false;
      },
    );
  };

/** Runs `use` with an HTTPS server that publishes the key of `introToken`, or one that is nobody's. */
async function withIssuer<T>(use: (url: string) => Promise<T>, options: object = {}): Promise<T> {
  const issuer = createServer({ cert: server.cert, key: server.key, ...options }, ({ url, headers }, reply) => {
    const [, base = "", rest] = /^(\/\w+)?(.*)$/.exec(url!)!;
    const key = createPublicKey(base === "/ours" ? rules.jwt_validation_pub_keys[0]! : strangerKey).export({
      format: "jwk",
    });
    const own = `https://${headers.host}${base}`;
    const discovery = { issuer: own, jwks_uri: `${own}/keys`, id_token_signing_alg_values_supported: ["ES256"] };
    reply.setHeader("connection", "close").end(JSON.stringify(rest === "/keys" ? { keys: [key] } : discovery));
  });
  await new Promise<void>((done) => issuer.listen(0, "127.0.0.1", done));
  return use(`https://127.0.0.1:${(issuer.address() as AddressInfo).port}`).finally(() => issuer.close());
}

function issuerCases(kind: "jwks" | "oidc_discovery"): Case[] {
  const urlKey = `${STATIC}.${kind}_url`;
  const caKey = `${STATIC}.${kind}_ca_cert`;
  const passes: Case["passes"] = (trial, settings) =>
    withIssuer((origin) => {
      const iss = origin + String(settings[urlKey] ?? "/ours");
      const all = { [caKey]: ours.pem, ...settings, [urlKey]: kind === "jwks" ? `${iss}/keys` : iss };
      return enrols({ iss }, { jwt_validation_pub_keys: undefined, bound_issuer: undefined })(trial, all);
    });
  return [keyCase(urlKey, "/ours", "/other", passes), keyCase(caKey, ours.pem, other.pem, passes)];
}

/** Whether a check of an HTTPS server that wants a certificate passes. */
const checks =
  (base: Flat): Case["passes"] =>
  (trial, settings) =>
    withIssuer(
      async (http) => {
        const agent = await trial.start({
          ...CERTIFICATE,
          ...base,
          ...settings,
          checks: [{ id: "c", name: "c", http, interval: "1s" }],
        });
        const check = async () => (await agent.ask("GET agent/checks")).json().c;
        await eventually("the check has run", async () => (await check()).Output !== "");
        return (await check()).Status === "passing";
      },
      { ca: ours.pem, requestCert: true },
    );

/** Whether a migration's first request reaches a stand-in for Consul with the right token. */
const reachesConsul: Case["passes"] = async (trial, settings) => {
  let token: unknown;
  const consul = createServer({ cert: server.cert, key: server.key }, ({ headers }, reply) => {
    token = headers["x-consul-token"];
    reply.writeHead(403, { connection: "close" }).end();
  });
  await new Promise<void>((done) => consul.listen(0, "127.0.0.1", done));
  try {
    const consul_address = `https://127.0.0.1:${(consul.address() as AddressInfo).port}`;
    const base = under("migration", { consul_address, consul_token: "right", consul_ca_file: ours.file });
    await (await trial.start({ ...base, ...settings })).ask("PUT operator/migration/copy");
    return token === "right";
  } finally {
    consul.close();
  }
};

export const tlsCases: Case[] = [
  ...Object.entries(PORTS_OF).flatMap(([block, names]) => listenerCases(block, names)),
  ...["defaults", "internal_rpc"].flatMap((block) => [
    keyCase(`tls.${block}.verify_outgoing`, undefined, true, calls({})),
    keyCase(`tls.${block}.verify_server_hostname`, undefined, true, calls(under("tls.defaults", client.files))),
  ]),
  keyCase("tls.internal_rpc.verify_gossip", undefined, true, async (trial, settings) => {
    const { ports } = await trial.start({ ...CERTIFICATE, ...settings });
    return (await (await trial.start({ server: false })).ask(`PUT agent/join/127.0.0.1:${ports.serf_lan}`)).ok;
  }),
  keyCase("enable_agent_tls_for_checks", true, undefined, checks({})),
  keyCase("server_name", "server.dc1.consul", "another.example", checks({ enable_agent_tls_for_checks: true })),

  keyCase("migration.consul_ca_file", ours.file, other.file, reachesConsul),
  keyCase("migration.consul_token", "right", "wrong", reachesConsul),

  keyCase("auto_config.authorization.enabled", true, undefined, enrols()),
  keyCase(`${STATIC}.jwt_validation_pub_keys`, rules.jwt_validation_pub_keys, [strangerKey], enrols()),
  keyCase(`${STATIC}.jwt_supported_algs`, ["ES256"], ["RS256"], enrols()),
  keyCase(`${STATIC}.bound_issuer`, "tests", "other", enrols()),
  keyCase(`${STATIC}.bound_audiences`, ["us"], ["them"], enrols({ aud: "us" })),
  keyCase(`${STATIC}.claim_mappings`, { sub: "node" }, { iss: "node" }, enrols()),
  keyCase(`${STATIC}.claim_assertions`, ['value.node == "a"'], ['value.node == "b"'], enrols()),
  keyCase(
    `${STATIC}.list_claim_mappings`,
    { in: "groups" },
    { out: "groups" },
    enrols({ in: ["ops"], out: ["x"] }, { claim_assertions: ['"ops" in list.groups'] }),
  ),
  keyCase(`${STATIC}.clock_skew_leeway`, "2h", undefined, enrols({ exp: secondsFromNow(-3600) })),
  keyCase(`${STATIC}.expiration_leeway`, "2h", undefined, enrols({ exp: undefined, iat: secondsFromNow(-3600) })),
  keyCase(`${STATIC}.not_before_leeway`, "2h", undefined, enrols({ iat: undefined, exp: secondsFromNow(3600) })),
  ...issuerCases("jwks"),
  ...issuerCases("oidc_discovery"),
];
