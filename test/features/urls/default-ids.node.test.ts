// Two URLs whose default IDs are the same.
import assert from "node:assert/strict";
import { test } from "node:test";
import { registerUrl } from "../../../src/client/discovery/url-service.ts";
import { createAgent } from "../../../src/index.ts";
import { Sleeper } from "../../runtimes/cloudflare/sleeper.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";
import { datacenter, ROOT, URL } from "./datacenter.ts";

const REFUSED = /same default ID.*give this one an ID/;
const PAIRS = [
  [`${URL}/eu/api`, `${URL}/eu-api`],
  ["http://192.0.2.7:81", "http://192.0.2.7/81"],
  ["https://[2001:db8::1]/a/", "https://[2001:db8::1]/a-"],
  // It stays with the agent.
  ["http://127.0.0.1:81/eu/api", "http://127.0.0.1:81/eu-api"],
] as const;

for (const isReleased of [false, true])
  test(`a URL does not replace another with the same default ID (leader of 0.8.0: ${isReleased})`, async (t) => {
    const leader = isReleased ? await releasedMaker() : createAgent;
    const dc = await datacenter(t, 2, { makerOf: ({ name }) => (name === "s1" ? leader : createAgent) });
    await dc.lead(dc.first);
    const server = dc.cluster.servers[1]!;
    const client = await dc.client();
    // Only the leader's store finds an ID in another case.
    const pairs = isReleased ? PAIRS : [...PAIRS, [`${URL}/Case`, `${URL}/case`] as const];
    for (const [at, [first, second]] of pairs.entries()) {
      for (let again = 0; again < 2; again++) await dc.add(server, { ID: undefined, url: first });
      for (const agent of first.includes("127.") ? [server] : [server, client])
        await assert.rejects(dc.add(agent, { ID: undefined, url: second }), REFUSED, second);
      await dc.add(server, { ID: `own-${at}`, url: second });
    }
    // An ID that is given moves to another URL, as ever.
    await dc.add(server, { ID: "api-http-192.0.2.7-8080-eu-api", url: `${URL}/moved` });
    await dc.cluster.advance(1000);
    assert.equal((await dc.instances()).length, 2 * pairs.length);
  });

test("of two such URLs that arrive at once, one is refused", async (t) => {
  const { cluster, first } = await datacenter(t, 1);
  const statuses: number[] = [];
  const put = async (service: object) =>
    statuses.push((await first.fetch("PUT", "/v1/catalog/register-url", service)).status);
  await cluster.run(Promise.all(PAIRS[0].map((url) => registerUrl(put, "api", url))));
  assert.deepEqual(statuses.toSorted(), [200, 400]);
});

for (const isApp of [false, true])
  test(`of two such URLs that arrive at two servers at once, one is refused (an app's token: ${isApp})`, async (t) => {
    const dc = await datacenter(t, 3, { hasAcls: true });
    await dc.lead(dc.first);
    const tokens = [ROOT, isApp ? (await dc.token('service "api" { policy = "write" }')).SecretID : ROOT];
    const statuses: number[] = [];
    const add = (url: string, at: number): Promise<string> => {
      const server = dc.cluster.servers[at + 1]!;
      const headers = { "X-Consul-Token": tokens[at]! };
      const put = async (service: object) =>
        (statuses[at] = (await server.fetch("PUT", "/v1/catalog/register-url", service, headers)).status);
      return registerUrl(put, "api", url);
    };
    await dc.cluster.advance(1000);
    await dc.cluster.run(Promise.all(PAIRS[0].map(add)));
    assert.deepEqual(statuses.toSorted(), [200, 400]);
    const [{ Service }] = (await dc.ok(dc.first, "GET health/service/api")).json();
    assert.equal(URL + Service.Meta.base_path, PAIRS[0][statuses.indexOf(200)]);
  });

test("Worker: a URL does not replace another with the same default ID", async () => {
  const object = new Sleeper();
  const put = (service: object) => object.put("/v1/agent/service/register?prefer-servers", service);
  const [first, second] = PAIRS[0];
  const id = await registerUrl(put, "api", first);
  await object.sleep();
  await assert.rejects(registerUrl(put, "api", second), REFUSED);
  assert.equal(await registerUrl(put, "api", first), id);
});
