// The debug log's line for each HTTP request.
import assert from "node:assert/strict";
import { test } from "node:test";
import { redactLog } from "../../src/cli/commands/debug/redact.ts";
import { shownTarget } from "../../src/http/request-log.ts";
import { startTestAgent, type TestAgent, testConfig } from "../support/agent.ts";

const ID = "0a1b2c3d-1111-2222-3333-444444444444";
const linesOf = ({ platform }: TestAgent): string[] =>
  platform.logs
    .filter(({ message }) => message === "Request finished")
    .map(({ level, fields }) => `${level} ${fields!.method} ${fields!.url} ${fields!.status}`);

test("each request gets one debug line, also from the cache, in a batch or without a route", async (t) => {
  const agent = await startTestAgent({ settings: { log_level: "debug" } });
  t.after(() => agent.stop());
  await agent.fetch("PUT", "/v1/kv/a", "x");
  for (const path of ["/v1/kv/a", "/v1/kv/a", "/v1/batch?read=kv/a&read=kv/b", "/nowhere"])
    await agent.fetch("GET", path);
  await agent.running.fetch(new Request("http://localhost/v1/kv/b"), "127.0.0.1");
  assert.deepEqual(linesOf(agent), [
    "debug PUT /v1/kv/a 200",
    "debug GET /v1/kv/a 200",
    "debug GET /v1/kv/a 200",
    "debug GET /v1/batch?read=(kv/a)&read=(kv/b) 200",
    "debug GET /nowhere 404",
    "debug GET /v1/kv/b 404",
  ]);
  const index = (await agent.fetch("GET", "/v1/kv/a")).header("x-consul-index");
  const waiting = agent.fetch("GET", `/v1/kv/a?index=${index}&wait=2s`);
  await agent.advance(3000);
  await waiting;
  assert.match(
    String(agent.platform.logs.findLast(({ module }) => module === "agent.http")!.fields!.latency),
    /^2\d{3}[.\d]*ms$/,
  );
});

test("the line is built only while the log level or a monitor asks for it", async (t) => {
  const at = (log_level: string) => ({ settings: { log_level } });
  const agent = await startTestAgent(at("info"));
  t.after(() => agent.stop());
  const isLogged = async (): Promise<boolean> => {
    const before = linesOf(agent).length;
    await agent.fetch("GET", "/v1/status/leader");
    return linesOf(agent).length > before;
  };
  const monitor = async (level: string) =>
    (await agent.running.fetch(new Request(`http://localhost/v1/agent/monitor?loglevel=${level}`))).body!.getReader();
  const quiet = await monitor("info");
  assert.equal(await isLogged(), false);
  const debug = await monitor("debug");
  assert.equal(await isLogged(), true);
  let text = "";
  while (!text.includes("Request finished")) text += new TextDecoder().decode((await debug.read()).value);
  assert.match(
    text,
    /\[DEBUG\] agent\.http: Request finished: method=GET url=\/v1\/status\/leader from=\S+ status=200/,
  );
  await debug.cancel();
  await quiet.cancel();
  await agent.settle();
  assert.equal(await isLogged(), false);
  agent.running.reload(testConfig(at("debug")));
  assert.equal(await isLogged(), true);
});

test("a logged target has no secret, however it is spelled", () => {
  const rows: [string, string][] = [
    ["/v1/health/service/web?passing&dc=dc2&index=7", "/v1/health/service/web?passing&dc=dc2&index=7"],
    ["/v1/kv/a?token=root&%74oken=root&tokne=root", "/v1/kv/a?token=<hidden>&token=<hidden>&tokne=<hidden>"],
    [`/v1/kv/a?acquire=${ID}&${ID}`, "/v1/kv/a?acquire=<hidden>&<hidden>"],
    ["/v1/once/kv/a?once-key=k1", "/v1/once/kv/a?once-key=<hidden>"],
    ["/v1/acl/token/self", "/v1/acl/token/self"],
    ["/v1/acl/token/root", "/v1/acl/token/<hidden>"],
    ["/v1//acl/./%74oken//boss/clone", "/v1/acl/token/<hidden>"],
    ["/v1/acl/info/root", "/v1/acl/info/<hidden>"],
    [`/v1/session/renew/${ID}`, "/v1/session/renew/0a1b2c3d-<hidden>"],
    [`/v1/query/${ID.replaceAll("-", "%2D")}/execute`, "/v1/query/0a1b2c3d-<hidden>/execute"],
    ["/v1/kv/sessions/Zq8xK2mP9vL4nR7tW1yB5cD3", "/v1/kv/sessions/<hidden>"],
    ["/v1/kv/a%3Ftoken=root", "/v1/kv/a?token=hidden"],
    ["/v1/watch?of=kv%2Fa%3Ftoken%3Droot", "/v1/watch?of=(kv/a?token=<hidden>)"],
    ["http://me:root@host/v1/kv/a", "/v1/kv/a"],
    ["/v1/acl/token/root%ff", "<invalid>"],
  ];
  for (const [target, shown] of rows) assert.equal(shownTarget(target), shown);
  assert.ok(shownTarget(`/v1/kv/${"a/".repeat(500_000)}?token=root`).length < 1100);
});

test("the archive of `debug` keeps only the area of a request", () => {
  const line = (url: string): string => `agent.http: Request finished: method=GET url=${url} from=::1 status=200\n`;
  assert.equal(redactLog(line('"/v1/kv/users/ada b?dc=x"') + line("/v1/kv/a")), line("/v1/kv").repeat(2));
});
