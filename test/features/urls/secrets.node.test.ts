// No route shows a check's headers, even to a management token. A new route is included by itself.
import assert from "node:assert/strict";
import { test } from "node:test";
import { HEADERS, populate, SETTINGS } from "../../../scripts/reference/sample-requests.ts";
import { isEndless } from "../../../src/http/reply.ts";
import { text } from "../../../src/util/bytes.ts";
import { startTestAgent } from "../../support/agent.ts";
import { everyRead } from "../../support/every-read.ts";

const SECRET = "hush-0123456789";

test("only a snapshot has the headers of a URL's check", async (t) => {
  const fetch = async ({ headers }: Request) => new Response(`echo ${headers.get("x-key")}`, { status: 500 });
  const agent = await startTestAgent({ settings: SETTINGS, platform: { fetch } });
  t.after(() => agent.stop());
  const fixtures = await populate(agent);
  const Check = { HTTP: "https://a.invalid", Interval: "1s", Header: { "X-Key": [SECRET] } };
  const body = { ID: "url", Name: "web", Address: "a.invalid", Check };
  assert.equal((await agent.fetch("PUT", "/v1/catalog/register-url", body, HEADERS)).status, 200);
  await agent.advance(3000);
  const more = ["catalog/node/proconsul-urls", "health/node/proconsul-urls", "agent/service/url"];
  const get = { Check: { Verb: "get", Check: { Node: "proconsul-urls", CheckID: "service:url" } } };
  const reads = [
    ...everyRead(agent, fixtures).filter(({ target }) => !target.startsWith("/v1/snapshot")),
    ...more.map((path) => ({ method: "GET", target: `/v1/${path}`, body: undefined })),
    { method: "PUT", target: "/v1/txn", body: [get] },
  ];
  let masked = 0;
  for (const { method = "GET", target, body: sent } of reads) {
    const reply = await agent.running.handle(agent.request(method, target, sent, HEADERS));
    let shown = "";
    if (!(reply.body instanceof ReadableStream)) shown = await new Response(reply.body as BodyInit).text();
    else if (!isEndless(reply.body)) shown = await new Response(reply.body).text();
    else {
      const reader = reply.body.getReader();
      if (target.startsWith("/v1/watch")) shown = text((await reader.read()).value);
      await reader.cancel();
    }
    assert.ok(!shown.includes(SECRET), target);
    if (shown.includes("echo ***")) masked++;
  }
  assert.ok(masked > 5, `${masked} replies showed the check`);
  assert.ok(!JSON.stringify(agent.platform.logs).includes(SECRET));
  assert.ok(
    JSON.stringify(
      [...agent.agent.server.state.snapshot().records()].filter(({ table }) => table === "urlChecks"),
    ).includes(SECRET),
  );
});
