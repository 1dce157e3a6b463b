// The watches of a real agent still get whole answers after its adoption.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test, type TestContext } from "node:test";
import type { WatchType } from "../../../../src/config/definitions/watch-definition.ts";
import { Machine } from "../machines.ts";

const NO_GRPC = ["-grpc-port=-1", "-grpc-tls-port=-1"];
const ODD_KEY = 'odd "${key}" \\é';

/** For each type, its parameters and a word that only a whole answer has. A new type does not compile without one. */
const CASES: Record<Exclude<WatchType, `connect_${string}`>, readonly [object, string]> = {
  key: [{ key: ODD_KEY }, "odd"],
  keyprefix: [{ prefix: "app/" }, "app/colour"],
  services: [{}, "Web"],
  nodes: [{}, "external"],
  service: [{ service: "web" }, "service:web-1"],
  checks: [{}, "service:web-1"],
  event: [{ name: "deploy" }, "deploy"],
  agent_service: [{ service_id: "web-1" }, "Web"],
};

/** Keeps what each handler was given, by the last part of its URL. */
async function handlers(t: TestContext) {
  const calls = new Map<string, string[]>();
  const server = createServer(async (request, response) => {
    const name = request.url!.slice(1);
    const body = await text(request);
    calls.set(name, [...(calls.get(name) ?? []), body]);
    response.end();
  }).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { calls, of: (name: string) => ({ handler_type: "http", http_handler_config: { path: `${url}/${name}` } }) };
}

// The rights of one watch could hide that another lacks its own, so the wide ones run apart from the narrow ones.
for (const types of [["key", "keyprefix", "service", "event"], ["nodes", "agent_service"], ["services"], ["checks"]])
  test(`watches go on after an adoption, with no more rights than they need: ${types.join(", ")}`, async (t) => {
    const { calls, of } = await handlers(t);
    const s1 = await Machine.create(t, "s1");
    const watches = types.map((type) => ({ type, ...CASES[type][0], ...of(type) }));
    mkdirSync(s1.configDir);
    writeFileSync(`${s1.configDir}/own.json`, JSON.stringify({ watches, acl: { enable_key_list_policy: true } }));
    const isWhole = (type: string, body = ""): boolean => body.includes(CASES[type][1]);
    const untilWhole = async (token: string): Promise<void> => {
      await s1.untilNodes(token, ["s1"]);
      await s1.api("PUT", "event/fire/deploy", token);
      await s1.until("every handler has its answer", () =>
        types.every((type) => isWhole(type, calls.get(type)?.at(-1))),
      );
    };

    s1.start(["-dev", ...s1.flags, ...NO_GRPC]);
    await s1.untilNodes("", ["s1"]);
    for (const key of [encodeURIComponent(ODD_KEY), "app/colour", "secret"]) await s1.api("PUT", `kv/${key}`, "", [1]);
    await s1.api("PUT", "catalog/register", "", { Node: "external", Address: "10.0.0.9" });
    await s1.api("PUT", "agent/service/register", "", { ID: "web-1", Name: "Web", Check: { TTL: "1h" } });
    await s1.until("the service is synced", async () => (await s1.api("GET", "health/checks/Web", "")).json?.length);
    await s1.stop();
    const { out, err } = await s1.init(undefined, "-adopt", ...NO_GRPC);
    const later = [{ type: "keyprefix", prefix: "app/c", ...of("later") }];
    writeFileSync(`${s1.configDir}/later.json`, JSON.stringify({ watches: later }));
    s1.start();
    await untilWhole(s1.token);
    assert.match(out + err, /These watches go on with a token/);
    // An agent starts without events.
    for (const type of types)
      assert.ok(type === "event" || calls.get(type)!.every((body) => isWhole(type, body)), type);

    await s1.until("a later watch is refused", () => /Watch errored.*anonymous token/.test(s1.log));
    const { secret } = JSON.parse(readFileSync(`${s1.dataDir}/watch-token.json`, "utf8"));
    assert.equal((await s1.api("GET", "kv/secret", secret)).status, 403);
    assert.equal((await s1.api("PUT", "kv/app/colour", secret, [2])).status, 403);
    assert.equal((await s1.api("PUT", "agent/service/register", secret, { Name: "Web" })).status, 403);

    await s1.stop();
    calls.clear();
    s1.start();
    await untilWhole(s1.token);
  });
