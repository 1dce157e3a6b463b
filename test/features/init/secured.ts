// Servers in memory, with ACLs that deny: configured by hand, or with the files of `init`.
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { newAuthority } from "../../../src/features/init/keys/agent-ca.ts";
import { FILES } from "../../../src/features/init/init-files.ts";
import { MemoryBlobs } from "../../../src/host/memory-store.ts";
import type { AgentTls } from "../../../src/platform.ts";
import { utf8 } from "../../../src/util/bytes.ts";
import { FakeIo } from "../../cli/fake-io.ts";
import { startTestAgent, type TestAgentOptions, type TestBody, testConfig, TestPlatform } from "../../support/agent.ts";
import { runCli } from "../../support/commands.ts";

export const MANAGES: object = { Policies: [{ Name: "global-management" }] };
const tls = { setCertificate: () => {}, expiries: () => [] } as unknown as AgentTls;
let started = 0;

/** Each has its own seed and starts at its own time, like real datacenters. `files` join those of `init`. */
export async function datacenter(
  t: TestContext,
  kind: "open" | "by hand" | "init",
  more: TestAgentOptions = {},
  files: Record<string, string> = {},
) {
  const owner = crypto.randomUUID();
  const agentToken = crypto.randomUUID();
  const dnsToken = crypto.randomUUID();
  const blobs = new MemoryBlobs();
  const startMs = Date.UTC(2030, 0, 1) + ++started * 1000;
  const tokens = { initial_management: owner, ...(kind === "init" && { agent: agentToken, dns: dnsToken }) };
  const settings = kind === "open" ? {} : { acl: { enabled: true, default_policy: "deny", tokens } };
  const options: TestAgentOptions = { settings, blobs, seed: started, startMs, ...more };
  if (kind === "init") {
    await blobs.write(FILES.authority, utf8(await newAuthority(new TestPlatform({ startMs }))));
    await blobs.write(FILES.mayBootstrap, utf8(""));
    await blobs.write(FILES.managementToken, utf8(`${owner}\n`));
    for (const [name, content] of Object.entries(files)) await blobs.write(name, utf8(content));
    options.config = { ...options.config, tls: { ...testConfig(options).tls, isManaged: true } };
    options.platform = { ...options.platform, tls };
  }
  const agent = await startTestAgent(options);
  t.after(() => agent.stop());
  const ask = (line: string, token: string, body?: TestBody) =>
    agent.fetch(line.split(" ")[0]!, `/v1/${line.split(" ")[1]}`, body, { "X-Consul-Token": token });
  const dc = {
    agent,
    blobs,
    owner: owner as string,
    agentToken,
    ask,
    async ok(line: string, body?: TestBody) {
      const reply = await ask(line, dc.owner, body);
      assert.equal(reply.status, 200, `${line}: ${reply.text}`);
      return reply.text === "" ? null : reply.json();
    },
    save: async (): Promise<Uint8Array> => (await ask("GET snapshot", dc.owner)).bytes,
    /** Which of these tokens resolve. */
    valid: (...secrets: string[]): Promise<boolean[]> =>
      Promise.all(secrets.map(async (secret) => (await ask("GET acl/token/self", secret)).status === 200)),
    /** `file` is read as standard input. */
    async cli(line: string, file: Uint8Array = new Uint8Array(0), env: Record<string, string> = {}) {
      const io = new FakeIo(line.split(" "));
      Object.assign(io.env, { CONSUL_HTTP_TOKEN: dc.owner }, env);
      Object.defineProperty(io, "stdin", { value: async () => file });
      Object.defineProperty(io, "readFile", { value: async () => file });
      Object.defineProperty(io, "fetch", {
        value: (url: string, init: RequestInit) => agent.running.fetch(new Request(url, init), "127.0.0.1"),
      });
      return { code: await runCli(io), out: io.out, err: io.err };
    },
  };
  await dc.ok("GET catalog/nodes");
  await agent.settle();
  return dc;
}
