// Expired tokens on a platform that sleeps, as a Durable Object does.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../support/agent.ts";

test("a sleeping server sets an alarm for a token's expiry, and deletes the token on waking", async () => {
  const settings = { acl: { enabled: true, tokens: { initial_management: "root", default: "root" } } };
  let alarm: number | null = null;
  const platform: object = { alarmAt: (at: number | null) => (alarm = at) };
  const first = await startTestAgent({ settings, platform });
  for (const ExpirationTTL of ["5m", "90s"]) await first.fetch("PUT", "/v1/acl/token", { ExpirationTTL });
  await first.settle();
  assert.equal(alarm, 90_000);
  await first.stop();

  const { log, blobs } = first.platform;
  const woken = await startTestAgent({ settings, platform, log, blobs, startMs: first.platform.wall() + 90_000 });
  await woken.settle();
  assert.equal(woken.agent.server.state.aclTokens().value.filter((token) => token.ExpirationTime).length, 1);
  assert.equal(alarm, 210_000);
  await woken.stop();
});
