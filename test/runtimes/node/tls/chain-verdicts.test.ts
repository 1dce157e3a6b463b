// Every runtime judges a chain as `openssl verify` does. The peer is `openssl` too, which presents any chain.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { rootCertificates, type TLSSocket } from "node:tls";
import { cliFetch } from "../../../../runtimes/node/cli/fetch.ts";
import { dial } from "../../../../runtimes/node/peers/dialler.ts";
import { isCurrent, violation, weakness } from "../../../../runtimes/node/tls/chain-rules.ts";
import { verifiedCertificate } from "../../../../runtimes/node/tls/peer-identity.ts";
import { type Chain, chainTable } from "./chain-table.ts";
import { fixture, holder, LOCAL } from "./support.ts";

const { dir, server, portOf } = await fixture();
const RUNTIME = "Deno" in globalThis ? "deno" : "Bun" in globalThis ? "bun" : "node";

interface Verdicts {
  /** A check or the command line calls the peer. */
  ofServer: boolean;
  /** An agent calls the peer. */
  ofAgent: boolean;
  /** The peer calls an agent. */
  ofClient: boolean;
}

const all = (verdict: boolean): Verdicts => ({ ofServer: verdict, ofAgent: verdict, ofClient: verdict });

const [nodeMajor = 0, nodeMinor = 0] = process.versions.node.split(".").map(Number);
/** Node raised OpenSSL's security level in 24.5. */
const isLevel2 = RUNTIME === "node" && nodeMajor * 100 + nodeMinor >= 2405;

/** The differences from OpenSSL that runtimes/node/DESIGN.md lists. */
const DOCUMENTED: Record<string, Verdicts | false> = {
  "a leaf for any purpose": all(true),
  "a root with 1024 bits of RSA": RUNTIME !== "deno" && !isLevel2 && all(true),
  "an expired intermediate is sent before its renewal": RUNTIME === "bun" && all(false),
  "an intermediate under another root is sent first": RUNTIME === "deno" && all(true),
  "a leaf with critical policies": RUNTIME === "deno" && all(false),
  "a leaf of version 1": RUNTIME === "deno" && all(false),
  "RSA-PSS signatures": RUNTIME === "deno" && all(false),
  "a P-521 root": RUNTIME === "deno" && all(false),
};

function opensslAccepts({ sent }: Chain, purpose: string): boolean {
  const line = `verify -no-CApath -no-CAstore -CAfile trusted -partial_chain -auth_level 2 -purpose ${purpose}`;
  const rest = sent.length > 1 ? ["-untrusted", "issuers"] : [];
  const { status, stderr } = spawnSync("openssl", [...line.split(" "), ...rest, sent[0]!.file], { cwd: dir });
  assert.ok(status === 0 || String(stderr).includes("verification failed"), String(stderr));
  return status === 0;
}

/** Starts `s_server` or `s_client` with the chain. `printed` is null if it ended without printing that. */
function present({ sent }: Chain, line: string, awaited: RegExp) {
  const own = `-cert ${sent[0]!.file} -key ${sent[0]!.keyFile}${sent.length > 1 ? " -cert_chain issuers" : ""}`;
  const child = spawn(
    "openssl",
    `${line} ${own} -no-CAfile -no-CApath -no-CAstore -cipher DEFAULT@SECLEVEL=0`.split(" "),
    { cwd: dir },
  );
  let output = "";
  child.stdin.on("error", () => {});
  child.stderr.resume();
  const printed = new Promise<RegExpExecArray | null>((resolve) => {
    child.stdout.on("data", (bytes) => awaited.test((output += bytes)) && resolve(awaited.exec(output)));
    child.on("close", () => resolve(null));
  });
  return { child, printed };
}

const verifier = () => holder({ ...server.files, ca_file: join(dir, "trusted"), verify_incoming: true });
const handle = () => ({ status: 200, headers: [], body: "" });
const listen = (agent: ReturnType<typeof verifier>): Promise<number> =>
  portOf(agent.listenHttps(handle, { ...LOCAL, connectionsPerClientMax: 0 }));

async function isServed(chain: Chain, port: number, more = ""): Promise<boolean> {
  const { child, printed } = present(chain, `s_client -quiet -connect 127.0.0.1:${port}${more}`, /^HTTP\/1\.1 200/);
  child.stdin.write("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
  return (await printed.finally(() => child.kill())) !== null;
}

async function verdictsOn(chain: Chain, ca: string): Promise<Verdicts> {
  const agent = verifier();
  const ofClient = isServed(chain, await listen(agent));
  const serving = present(chain, "s_server -www -accept 127.0.0.1:0", /ACCEPT (\S+)\n/);
  try {
    const address = (await serving.printed)![1]!;
    const ofServer = await cliFetch({ ca, serverName: "localhost" })(`https://${address}/`)
      .then((reply) => reply.text())
      .then(Boolean, () => false);
    const profile = agent.state.internalRpc;
    const tls = { secureContext: profile.context, rejectUnauthorized: false, checkServerIdentity: () => undefined };
    const socket = await dial(address, { timeoutMs: 30_000 }, { ...tls, servername: "localhost" }).catch(() => null);
    const ofAgent = socket !== null && typeof verifiedCertificate(socket as TLSSocket, profile, "server") !== "string";
    socket?.destroy();
    return { ofServer, ofAgent, ofClient: await ofClient };
  } finally {
    serving.child.kill();
  }
}

/** Writes the files that `openssl` and the agent read, and returns the trusted certificates. */
function install({ sent, trusted }: Chain): string {
  const [ca, issuers] = [trusted, sent.slice(1)].map((list) => list.map(({ pem }) => pem).join(""));
  writeFileSync(join(dir, "trusted"), ca!);
  writeFileSync(join(dir, "issuers"), issuers!);
  return ca!;
}

const table = chainTable(dir);

test("chain verdicts: a client that tries to resume its session gets the same verdict", async () => {
  const cases = { "an intermediate": true, "an intermediate signed with SHA-1": false, "an expired root": false };
  for (const [name, isAccepted] of Object.entries(cases)) {
    const chain = table[name]!();
    install(chain);
    const port = await listen(verifier());
    rmSync(join(dir, "session"), { force: true });
    assert.equal(await isServed(chain, port, " -sess_out session"), isAccepted, name);
    if (existsSync(join(dir, "session")))
      assert.equal(await isServed(chain, port, " -sess_in session"), isAccepted, name);
  }
});

test("chain verdicts: no current root of this runtime's own list is refused as an authority", () => {
  const roots = rootCertificates.map((pem) => new X509Certificate(pem)).filter(isCurrent);
  assert.ok(roots.length > 50);
  const leaf = new X509Certificate(server.cert);
  assert.deepEqual(
    roots.flatMap((root) => violation([leaf, root], "server") ?? weakness([leaf, root]) ?? []),
    [],
  );
});

/** Replacing a datacenter's authority relies on these, whatever the installed OpenSSL says. */
const VALID = /^cross-signed(?: under one name)?, and /;

for (const [name, make] of Object.entries(table))
  test(`chain verdicts: ${name}`, async () => {
    const chain = make();
    const ca = install(chain);
    const ofServer = opensslAccepts(chain, "sslserver");
    const expected = { ofServer, ofAgent: ofServer, ofClient: opensslAccepts(chain, "sslclient"), ...DOCUMENTED[name] };
    if (VALID.test(name)) assert.deepEqual(expected, all(true));
    assert.deepEqual(await verdictsOn(chain, ca), expected);
  });
