// Who may take profiles, and what the metrics proxy passes on.
import assert from "node:assert/strict";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { takeProfile } from "../../../runtimes/node/profiles/profiler.ts";
import { as, newToken, READ_AGENT, ROOT, withServer } from "../../agent/acl/fixture.ts";
import { startTestAgent, testConfig } from "../../support/agent.ts";

test("without ACLs, pprof routes need enable_debug, which is reloadable", async (t) => {
  const { fetch, running, stop } = await startTestAgent({ settings: { enable_debug: false } });
  t.after(stop);
  assert.match((await fetch("GET", "/debug/pprof/heap")).text, /set enable_debug/);
  running.reload(testConfig({}));
  assert.equal((await fetch("GET", "/debug/pprof/")).status, 200);
  assert.equal((await fetch("GET", "/debug/pprof/cmdline")).status, 404);
  assert.equal((await fetch("GET", "/debug/pprof/heap")).status, 501);
});

test("with ACLs, pprof routes need operator:read regardless of enable_debug", async () => {
  for (const enable_debug of [true, false])
    await withServer(
      async (agent) => {
        const status = async (rules: string) =>
          (await agent.fetch("GET", "/debug/pprof/", undefined, as((await newToken(agent, rules)).secret))).status;
        assert.deepEqual([await status(READ_AGENT), await status('operator = "read"')], [403, 200]);
      },
      { settings: { enable_debug } },
    );
});

function hoard(): string[][] {
  return Array.from({ length: 400 }, () => "a-private-value ".repeat(2000).split(" "));
}

test("a heap profile contains no data values, and only one CPU profile runs at a time", async (t) => {
  const { fetch, send, platform, settle, stop } = await startTestAgent();
  t.after(stop);
  Object.assign(platform, { profile: takeProfile });
  await fetch("GET", "/debug/pprof/heap");
  const kept = hoard();
  const profile = gunzipSync((await fetch("GET", "/debug/pprof/heap")).bytes);
  assert.ok(profile.includes("hoard") && !profile.includes(kept[0]?.[0] as string));
  for (const seconds of ["-1", "x", "3601"])
    assert.equal((await fetch("GET", `/debug/pprof/profile?seconds=${seconds}`)).status, 400);
  for (const round of [1, 2]) {
    const first = send("GET", "/debug/pprof/profile?seconds=3600");
    await settle();
    const second = await fetch("GET", "/debug/pprof/profile");
    first.gone();
    assert.match(second.text, /already in use/);
    assert.equal((await first.reply).status, 200, `round ${round}`);
  }
});

test("the metrics proxy forwards only allowed paths, with the configured headers and without the ACL token", async () => {
  const sent: Request[] = [];
  const fetch = async (request: Request) => {
    if (request.url.endsWith("/down")) throw new Error("refused");
    sent.push(request);
    return Response.json({ up: 1 });
  };
  const metrics_proxy = { base_url: "http://me:pw%@metrics.test/base/", add_headers: [{ name: "X-Org", value: "7" }] };
  await withServer(
    async (agent) => {
      const get = (path: string, token = ROOT) =>
        agent.fetch("GET", `/v1/internal/ui/metrics-proxy/${path}`, undefined, as(token));
      assert.equal((await get(`api/v1/query?query=up&token=${ROOT}`)).text, '{"up":1}');
      const { secret } = await newToken(agent, 'node_prefix "" { policy = "read" } service "a" { policy = "read" }');
      assert.equal((await get("api/v1/query", secret)).status, 403);
      assert.equal((await get("down")).status, 403);
      for (const path of ["..%2Fadmin", "%252e%252e/admin", "a%3Fb"]) assert.equal((await get(path)).status, 400, path);
      assert.deepEqual(
        sent.map(({ url, headers, redirect }) => [url, Object.fromEntries(headers), redirect]),
        [
          [
            "http://metrics.test/base/api/v1/query?query=up",
            { authorization: `Basic ${btoa("me:pw%")}`, "x-org": "7" },
            "manual",
          ],
        ],
      );
      const { uiConfig } = testConfig({
        settings: { ui_config: { metrics_proxy: { ...metrics_proxy, path_allowlist: ["/down"] } } },
      });
      agent.running.reload({ ...agent.agent.config, uiConfig });
      assert.deepEqual([(await get("down")).status, (await get("api/v1/query")).status], [502, 403]);
    },
    { platform: { fetch }, settings: { ui_config: { metrics_provider: "prometheus", metrics_proxy } } },
  );
});
