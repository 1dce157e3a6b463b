// A client agent's renewal, with real certificates and agents in memory.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { AgentAuthority, newAuthority } from "../../../../src/features/init/keys/agent-ca.ts";
import { askToRenew, requestFor } from "../../../../src/features/init/joining/join-and-renew-calls.ts";
import { loadPki } from "../../../../src/features/ca/pki/index.ts";
import { FILES } from "../../../../src/features/init/init-files.ts";
import { MemoryBlobs } from "../../../../src/host/memory-store.ts";
import type { AgentTls, Peers } from "../../../../src/platform.ts";
import { ENROLL_PATH } from "../../../../src/rpc/seal/tls-policy.ts";
import { OperationalError } from "../../../../src/types/error.ts";
import { text, utf8 } from "../../../../src/util/bytes.ts";
import {
  startTestAgent,
  type TestAgent,
  type TestAgentOptions,
  testConfig,
  TestPlatform,
} from "../../../support/agent.ts";

const TOKEN = "11111111-2222-3333-4444-555555555555";
const DAY_MS = 24 * 3_600_000;
const host = new TestPlatform({});
const NOW_MS = host.wall();

/** Starts an agent with `tls.managed` and one file. `presented` gets each chain that it uses. */
async function managed(t: TestContext, [name, content]: [string, string], options: TestAgentOptions) {
  const blobs = new MemoryBlobs();
  await blobs.write(name, utf8(content));
  const presented: string[] = [];
  const tls = { setCertificate: (chain) => void presented.push(chain), expiries: () => [] } as unknown as AgentTls;
  const config = { tls: { ...testConfig(options).tls, isManaged: true } };
  const agent = await startTestAgent({ ...options, blobs, config, platform: { ...options.platform, tls } });
  t.after(() => agent.stop());
  return { ...agent, presented, blobs };
}

const server = async (t: TestContext, authority: string, acl = {}, options: TestAgentOptions = {}) =>
  managed(t, [FILES.authority, authority], {
    ...options,
    settings: {
      ...options.settings,
      acl: { enabled: true, default_policy: "deny", tokens: { initial_management: TOKEN }, ...acl },
    },
  });

/** Only the calls to renew arrive, and only at these addresses. */
const peersOf = (servers: Record<string, TestAgent>): Peers => ({
  call: async (address, path, body) => {
    if (path !== ENROLL_PATH || !(address in servers)) throw new OperationalError("unreachable", "nobody is there");
    return servers[address].running.peer(path, body, "127.0.0.1");
  },
});

const clientOptions = (platform: TestAgentOptions["platform"], retryJoin: string[]): TestAgentOptions => ({
  flags: ["-data-dir=data"],
  settings: { retry_join: retryJoin, acl: { enabled: true, tokens: { agent: TOKEN } } },
  platform,
});

/** A client agent whose certificate was signed at `NOW_MS`, when its only server was 10.0.0.1. */
async function client(t: TestContext, authority: string, platform: TestAgentOptions["platform"], retryJoin: string[]) {
  const signed = await (await AgentAuthority.open(authority, host)).forServer(testConfig({}));
  const file = JSON.stringify({ ...signed, servers: ["10.0.0.1:8300"] });
  return managed(t, [FILES.certificate, file], clientOptions(platform, retryJoin));
}

const daysLeft = async (chain: string, nowMs: number): Promise<number> =>
  Math.round(((await loadPki()).readCertificate(chain).notAfterMs - nowMs) / DAY_MS);

test("a client agent with an expired certificate finds a server through retry_join if its known servers are gone", async (t) => {
  const authority = await newAuthority(host);
  const startMs = NOW_MS + 40 * DAY_MS;
  const peers = peersOf({ "10.0.0.9:8300": await server(t, authority, {}, { startMs }) });
  const lost = await client(t, authority, { peers, wall: () => startMs }, []);
  assert.deepEqual(lost.presented, []);

  const { presented, blobs } = await client(t, authority, { peers, wall: () => startMs }, ["10.0.0.9:8301"]);
  assert.equal(await daysLeft(presented[0], startMs), 30);
  assert.equal(JSON.parse(text((await blobs.read(FILES.certificate))!)).chain, presented[0]);
});

test("setup: an expired client agent renews at a server that joined after its last renewal", async (t) => {
  const authority = await newAuthority(host);
  const startMs = NOW_MS + 40 * DAY_MS;
  const flags = ["-dev", "-node=s9", `-node-id=${TOKEN}`, "-bind=10.0.0.9"];
  const added = await server(t, authority, {}, { startMs, flags });
  const gossip: Peers = { call: (_address, path, body) => added.running.peer(path, body, "127.0.0.1") };
  const before = await client(t, authority, { peers: gossip }, []);
  await before.agent.join("10.0.0.9:8301", false);
  await before.stop();

  const saved = text((await before.blobs.read(FILES.certificate))!);
  assert.deepEqual(JSON.parse(saved).servers, ["10.0.0.9:8300", "10.0.0.1:8300"]);
  const platform = { peers: peersOf({ "10.0.0.9:8300": added }), wall: () => startMs };
  const { presented } = await managed(t, [FILES.certificate, saved], clientOptions(platform, []));
  assert.equal(await daysLeft(presented[0], startMs), 30);
});

test("a client agent tries the next server if it receives a certificate that is not yet valid", async (t) => {
  const authority = await newAuthority(host);
  const startMs = NOW_MS + 40 * DAY_MS;
  const peers = peersOf({
    "10.0.0.1:8300": await server(t, authority, {}, { startMs: startMs + 2 * DAY_MS }),
    "10.0.0.2:8300": await server(t, authority, {}, { startMs }),
  });
  const { presented } = await client(t, authority, { peers, wall: () => startMs }, ["10.0.0.2"]);
  assert.equal(await daysLeft(presented[0], startMs), 30);
});

test("a client agent that started with a wrong clock uses its certificate once the clock is corrected", async (t) => {
  let wallMs = NOW_MS - 400 * DAY_MS;
  const { presented, advance } = await client(t, await newAuthority(host), { wall: () => wallMs }, []);
  assert.equal(presented.length, 0);
  wallMs = NOW_MS + DAY_MS;
  await advance(1000);
  assert.equal(await daysLeft(presented[0], wallMs), 29);
});

test("a server refuses certificate renewal for a token accepted only through down_policy", async (t) => {
  const settings = { datacenter: "dc2", primary_datacenter: "dc1" };
  const cutOff = await server(t, await newAuthority(host), { down_policy: "allow", tokens: {} }, { settings });
  const token = "99999999-2222-3333-4444-555555555555";
  const csr = await requestFor(await (await loadPki()).generateKey(), "127.0.0.1");
  const registering = cutOff.fetch("PUT", `/v1/catalog/register?token=${token}`, { Node: "c1", Address: "10.0.0.5" });
  await cutOff.advance(10_000);
  assert.equal((await registering).status, 200, "the token may write the node");

  const refused = assert.rejects(askToRenew(peersOf({ s1: cutOff }), "s1", { token, node: "c1", csr }), {
    code: "permission-denied",
    message: /a renewal needs the node's token/,
  });
  await cutOff.advance(20_000);
  await refused;
});
