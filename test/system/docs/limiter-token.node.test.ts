// The manual's rate limiters work with the token that their page makes.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { startTestAgent } from "../../../runtimes/testing/index.ts";
import { createClient, createRateLimiter } from "../../../src/client/index.ts";
import { FakeIo } from "../../cli/fake-io.ts";
import { runCli } from "../../support/commands.ts";

const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: "root" } };

for (const page of ["hono", "expiring-keys"])
  test(`create-app grants the prefixes of the limiters in ${page}.md, and no others`, async () => {
    const text = readFileSync(new URL(`../../../docs/${page}.md`, import.meta.url), "utf8");
    await using agent = await startTestAgent({ config: { acl } });
    const io = new FakeIo(["acl", "token", "create-app", "shop", "-token=root", "-format=json"]);
    Object.defineProperty(io, "fetch", { value: agent.fetch });
    assert.equal(await runCli(io), 0, io.err);
    const client = createClient({ fetch: agent.fetch, token: JSON.parse(io.out).SecretID });
    const limiter = (prefix: string, windowMs = 600_000) =>
      createRateLimiter(client, { prefix, limit: 1, windowMs, timeoutMs: 20_000 });

    const prefixes = [...text.matchAll(/ateLimit(?:er)?\([^]*?prefix: "(.*?)"/g)].map(([, prefix]) => prefix!);
    assert.ok(prefixes.length > 0);
    for (const prefix of prefixes) {
      assert.equal((await limiter(prefix, 86_400_000).hit("ada")).allowed, true);
      assert.equal((await limiter(prefix).hit("ada")).allowed, false);
      assert.equal((await limiter(prefix).peek("ada", { limit: 3 })).remaining, 2);
      assert.equal(await limiter(prefix).reset("ada"), true);
    }
    assert.ok(text.includes("`proconsul acl token create-app shop`"));
    for (const method of ["hit", "peek", "reset"] as const)
      await assert.rejects(limiter("limits/")[method]("ada"), { status: 403 }, method);
  });
