// The audit log, the warning about an exposed agent, and that nothing an agent reports holds a secret.
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { inspect } from "node:util";
import { LogFile } from "../../../runtimes/node/telemetry/log-file.ts";
import { type TestAgentOptions, testConfig } from "../../support/agent.ts";
import { as, manage, newToken, readKeys, RECOVERY, ROOT, statusOf, withServer } from "./fixture.ts";

const audited = (write: (line: string) => void, more: object = {}): TestAgentOptions => ({
  settings: { audit: { enabled: true, sink: { main: { path: "audit.json" } } }, ...more },
  platform: { rotatedFile: () => ({ write, close: () => {} }) },
});

test("the audit log records every request with its accessor ID, including cached and refused requests", () => {
  const lines: string[] = [];
  return withServer(
    async (agent) => {
      await manage(agent, "PUT", "kv/a", "1");
      const { secret, accessor } = await newToken(agent, readKeys("a"));
      lines.length = 0;
      for (const token of [secret, secret, "wrong"]) await statusOf(agent, "kv/a", token);
      await statusOf(agent, "kv/b?x=%22%7D%0A%1B%E2%80%A8&x=2", secret);
      for (const line of lines) assert.match(line, /^[ -~]+\n$/);
      const events = lines.map((line) => JSON.parse(line).payload);
      assert.deepEqual(
        events.map(({ auth, response, stage }) => (response ? `${auth.accessor_id} ${response.status}` : stage)),
        [`${accessor} 200`, `${accessor} 200`, "unknown 403", `${accessor} 403`].flatMap((end) => [
          "OperationStart",
          end,
        ]),
      );
      assert.equal(events[7].timestamp, "2030-01-01T00:00:00.000Z");
      assert.deepEqual(events[7].request, {
        operation: "GET",
        endpoint: "/v1/kv/b",
        remote_addr: "127.0.0.1",
        user_agent: "",
        host: "127.0.0.1:8500",
        query_params: { x: '"}\n\u001b\u2028' },
      });
    },
    audited((line) => lines.push(line)),
  );
});

test("the audit log reports a full disk once, and requests still succeed", () =>
  withServer(
    async (agent) => {
      await manage(agent, "PUT", "kv/a", "1");
      assert.equal(agent.platform.logs.filter(({ message }) => message.includes("audit log cannot")).length, 1);
    },
    audited(() => assert.fail("no space left")),
  ));

test("audit sinks are parsed from HCL, and invalid sinks are refused", () => {
  const sinks = (hcl: string) => testConfig({ flags: ["-dev", `-hcl=audit { enabled = true ${hcl} }`] }).auditSinks;
  assert.deepEqual(
    sinks(
      'sink "a" { type = "file" path = "a" rotate_bytes = 9 } sink "b" { path = "b" mode = "0640" rotate_duration = "1s" rotate_max_files = 2 }',
    ),
    [
      { path: "a", mode: 0o600, rotateBytes: 9, rotateDurationMs: 86_400_000, rotateMaxFiles: 0 },
      { path: "b", mode: 0o640, rotateBytes: 0, rotateDurationMs: 1000, rotateMaxFiles: 2 },
    ],
  );
  assert.throws(() => sinks(""), /audit.enabled needs one/);
  assert.throws(() => sinks('sink "a" { type = "syslog" }'), /type must be "file"/);
  assert.throws(() => sinks('sink "a" { pth = "a" }'), /audit.sink: .*pth/);
});

test("the audit log loses no line during fast rotation", () => {
  const dir = mkdtempSync(join(tmpdir(), "audit-"));
  try {
    const file = new LogFile({
      path: join(dir, "a.json"),
      mode: 0o600,
      rotateBytes: 3,
      rotateDurationMs: 0,
      rotateMaxFiles: 0,
    });
    const lines = Array.from({ length: 30 }, (_, at) => `${at}\n`);
    for (const line of lines) file.write(line);
    file.close();
    assert.deepEqual(
      readdirSync(dir)
        .sort()
        .map((name) => readFileSync(join(dir, name), "utf8")),
      lines,
    );
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("secrets never appear in logs, errors, metrics or /v1/agent/self", () => {
  const seen: string[] = [];
  const unknown = "99999999-8888-7777-6666-555555555555";
  const check = { http: `http://127.0.0.1:1/?token=${unknown}`, interval: "1000h" };
  const settings = {
    service: { name: "file", token: unknown, check },
    watches: [{ type: "nodes", token: unknown, args: ["true"] }],
  };
  return withServer(
    async (agent) => {
      const secrets = [ROOT, RECOVERY, unknown, (await newToken(agent, "")).secret];
      for (const secret of secrets) {
        for (const query of [
          `token=${secret}`,
          `%74oken=${secret}`,
          `token=&token=${secret}`,
          `token=${secret.replaceAll("-", "%2D")}`,
        ])
          for (const path of ["kv/a", "/kv//a", "none", "kv/%ff", "catalog/nodes"])
            seen.push((await agent.fetch("GET", `/v1/${path}?${query}`)).text);
        for (const headers of [as(secret), { authorization: `Bearer ${secret}` }]) {
          seen.push((await agent.fetch("GET", `/v1/acl/token/${secret}`, undefined, headers)).text);
          for (const path of ["agent/token/agent", "agent/service/register"])
            for (const body of [{ Name: "web", Token: secret }, `{"Token":"${secret}",`, `"${secret}"`])
              seen.push((await agent.fetch("PUT", `/v1/${path}`, body, headers)).text);
        }
      }
      await agent.advance(10_000);
      for (const path of ["self", "services", "checks", "metrics", "metrics?format=prometheus"])
        seen.push((await manage(agent, "GET", `agent/${path}`)).text);
      for (const event of [...agent.platform.logs, ...agent.platform.metrics]) seen.push(inspect(event, { depth: 9 }));
      for (const part of [
        "consul.acl.token.cache_hit",
        "consul.acl.token.cache_miss",
        "consul.acl.ResolveToken",
        "token query parameter",
        "blocked by ACLs",
        "Watch errored",
      ])
        assert.ok(
          seen.some((each) => each.includes(part)),
          part,
        );
      for (const secret of secrets)
        assert.deepEqual(
          seen.filter((each) => each.includes(secret.slice(-12))),
          [],
        );
    },
    audited((line) => seen.push(line), settings),
  );
});

test("the audit log truncates an anonymous request's long strings and parameter lists", () => {
  const lines: string[] = [];
  return withServer(
    async (agent) => {
      const long = "x".repeat(100_000);
      const query = Array.from({ length: 100 }, (_, at) => `${at}${"n".repeat(1000)}=${"v".repeat(1000)}`).join("&");
      await agent.fetch("GET", `/v1/kv/${long}?${query}`, undefined, { "user-agent": long, host: long });
      const { request } = JSON.parse(lines.at(-1)).payload;
      assert.match(request.user_agent, /^x{256}… \(100000 characters\)$/);
      assert.equal(request.query_params["…"], "100 parameters in all");
      assert.ok(lines.at(-1).length < 12_000);
    },
    audited((line) => lines.push(line)),
  );
});
