// The snapshot file of every release, in each format version, restores whole into a new datacenter.
// Runner: repeats
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../support/agent.ts";
import { recordedData } from "./recorded-data.ts";
import { withToken, write } from "./sample-data.ts";
import { assertAnswers } from "./worker-data.ts";

for (const { version, format, server: recorded } of recordedData())
  test(`a snapshot file of ${version} in format ${format} restores whole`, async (t) => {
    const { token } = recorded;
    const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: token } };
    const started = await startTestAgent({ startMs: recorded.atMs, settings: format >= 2 ? { acl } : {} });
    t.after(() => started.stop());
    const agent = withToken(
      {
        async fetch(path, { method = "GET", body, headers } = {}) {
          const reply = await started.fetch(method, path, body as string, headers as Record<string, string>);
          return new Response(reply.text, reply);
        },
      },
      token,
    );
    await started.advance(1000);
    const reply = await agent.fetch("/v1/snapshot", { method: "PUT", body: Buffer.from(recorded.snapshot, "base64") });
    assert.equal(reply.status, 200, await reply.text());
    await assertAnswers(agent, recorded.answers);
    await write(agent, "/v1/kv/next?ttl=1h", "new");
  });
