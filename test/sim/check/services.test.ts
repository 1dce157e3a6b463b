import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, encode } from "dns-packet";
import { type Resolving, servicesProblem } from "./services.ts";

const SHOP = { ID: "i-1", Service: "shop", Port: 80 };
const MAIL = { ID: "i-2", Service: "mail", Port: 25 };
const CHECK = { CheckID: "service:i-2", Status: "critical", Type: "ttl", ServiceID: "i-2" };

/** Checks an agent with one healthy and one critical service. `lies` overrides its correct answers. */
function problem(lies: Record<string, unknown>, ports: readonly number[] = [80]): Promise<string | null> {
  const truth: Record<string, unknown> = {
    "/v1/agent/services": { "i-1": SHOP, "i-2": MAIL },
    "/v1/agent/checks": { "service:i-2": CHECK },
    "/v1/catalog/node-services/s1": { Services: [{ ID: "consul", Service: "consul", Port: 8300 }, SHOP, MAIL] },
    "/v1/health/node/s1": [{ CheckID: "serfHealth", Status: "passing", Type: "", ServiceID: "" }, CHECK],
    "/v1/health/service/shop?passing": [{ Node: { Node: "s1" }, Service: SHOP }],
  };
  const agent: Resolving = {
    name: "s1",
    datacenter: "dc1",
    kind: "server",
    ask: async (target) => ({ status: 200, body: JSON.stringify({ ...truth, ...lies }[target] ?? null) }),
    resolve: async (packet) => {
      const [question] = decode(Buffer.from(packet)).questions ?? [];
      const answers = ports.map((port) => ({
        type: "SRV" as const,
        name: question!.name,
        data: { target: "s1.node.dc1.consul", port },
      }));
      return encode({ type: "response", id: 1, answers });
    },
  };
  return servicesProblem([agent]);
}

test("the simulator accepts a catalog, health and DNS answers that agree with the agent", async () => {
  assert.equal(await problem({}), null);
});

test("the simulator detects a missing, leftover or different service in the catalog", async () => {
  const services = (rows: unknown[]): unknown => ({ "/v1/catalog/node-services/s1": { Services: rows } });
  assert.match((await problem(services([MAIL]) as never)) ?? "", /the catalog says mail/);
  assert.match((await problem(services([SHOP, MAIL, { ...SHOP, ID: "i-0" }]) as never)) ?? "", /shop i-0:80/);
  assert.match((await problem(services([{ ...SHOP, Port: 81 }, MAIL]) as never)) ?? "", /i-1:81/);
});

test("the simulator detects a TTL check that still passes without being renewed", async () => {
  const rows = { "service:i-2": { ...CHECK, Status: "passing" } };
  const there = { "/v1/agent/checks": rows, "/v1/health/node/s1": Object.values(rows) };
  assert.match((await problem(there)) ?? "", /which nobody renews/);
});

test("the simulator detects a lookup with too few or too many instances", async () => {
  assert.match((await problem({ "/v1/health/service/shop?passing": [] })) ?? "", /shop is found at /);
  assert.match((await problem({}, [])) ?? "", /DNS has shop at , it is at s1:80/);
  assert.match((await problem({}, [80, 81])) ?? "", /DNS has shop at s1:80,s1:81/);
});
