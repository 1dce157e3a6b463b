// A caller that may write nothing adds no entry to the log and no result to the table of idempotency keys, even with a
// request that succeeds because there is nothing to change. The requests are generated from the route table.
import assert from "node:assert/strict";
import { test } from "node:test";
import { routes } from "../../scripts/whole-api.ts";
import type { TestBody } from "../support/agent.ts";
import { FilledDatacenter, NODE, ROOT } from "./filled-datacenter.ts";
import { BODIES, endingsOf, ID } from "./route-requests.ts";

const UNCHANGED = { ...NODE, NodeMeta: { rack: "hush" } };
const READS_ALL = "node_prefix::read service_prefix::read key_prefix::read session_prefix::read query_prefix::read";
const kv = (Verb: string, Key: string) => [{ KV: { Verb, Key, Index: 1, Session: ID } }];

/** Requests that would change nothing, with the status for a caller without rights. A route with keys must have some. */
const IDLE: Record<string, [ending: string, body: TestBody, status: number][]> = {
  "PUT catalog/register": [
    ["", UNCHANGED, 200],
    ["", { ...UNCHANGED, Checks: [] }, 200],
    ["", { Node: "HUSH", SkipNodeUpdate: true }, 200],
    ["", { Node: "hush", ID: "no UUID", SkipNodeUpdate: true }, 500],
    ["", { Node: "missing", SkipNodeUpdate: true }, 403],
    ["", { ...UNCHANGED, Check: { Name: "hush", ServiceID: "hush", Status: "passing" } }, 403],
  ],
  "PUT catalog/deregister": [
    ["", { Node: "missing" }, 403],
    ["", { Node: "hush", ServiceID: "missing" }, 500],
    ["", { Node: "hush", CheckID: "missing" }, 500],
  ],
  "PUT txn": [
    ["", [], 200],
    ["", kv("get-or-empty", "missing"), 200],
    ["", kv("get-tree", "a/"), 200],
    ...["check-index", "check-session", "check-not-exists", "delete", "delete-tree", "unlock"].map(
      (verb): [string, TestBody, number] => ["", kv(verb, "missing"), 409],
    ),
    ["", [{ Node: { Verb: "set", Node: { ...NODE, Meta: UNCHANGED.NodeMeta } } }], 409],
    ["", [{ Node: { Verb: "delete", Node: { Node: "missing" } } }], 409],
    ["", [{ Service: { Verb: "delete", Node: "hush", Service: { ID: "missing", Service: "missing" } } }], 409],
    ["", [{ Check: { Verb: "delete", Check: { Node: "hush", CheckID: "missing" } } }], 409],
  ],
  "PUT session/create": [["", { Node: "missing" }, 403]],
  "PUT session/destroy/*": [[ID, undefined, 200]],
  "PUT kv/*": [
    ["hush", "hush", 403],
    [`missing?release=${ID}`, "", 403],
    ["missing?ttl=1m&cas=9", "", 403],
  ],
  "DELETE kv/*": [
    ["missing", undefined, 403],
    ["missing/?recurse", undefined, 403],
  ],
  "POST query": [
    ["", { Service: { Service: "hush" } }, 500],
    ["", { Service: { Service: "hush" }, Session: ID }, 500],
    ["", { Service: { Service: "hush" }, Template: { Type: "name_prefix_match" } }, 403],
  ],
};

for (const rules of [null, "", READS_ALL])
  test(`no write leaves anything behind for ${rules === null ? "no token" : `a token with "${rules}"`}`, () =>
    FilledDatacenter.use(async (dc) => {
      const token = rules === null ? "" : await dc.token(rules);
      const { agent } = dc;
      const once = (key: unknown) => `once-key=${key}&once-start=${agent.platform.wall()}`;
      // The first request creates the CA, whoever sends it.
      await dc.ask(ROOT, "GET connect/ca/roots");
      await dc.must(`PUT once/kv/first?${once("first")}`);
      const { state } = agent.agent.server;
      const faults: string[] = [];
      let count = 0;
      for (const row of routes.filter(({ method }) => method !== "GET")) {
        const path = row.path.slice(4);
        const idle = IDLE[`${row.method} ${path}`] ?? [];
        assert.ok(idle.length > 0 || row.takesIdempotencyKey !== true, `add ${row.method} ${path} to IDLE`);
        const endings = endingsOf(row).flatMap((ending) =>
          [dc.ids[row.tail ?? ""] ?? "hush", ID].map((id) => ending.replace("{id}", id)),
        );
        const others = [...endings, ...endings.map((ending) => ending.replaceAll("hush", "missing"))].flatMap(
          (ending) => [BODIES[path], {}, []].map((body) => [ending, body, null] as const),
        );
        for (const [ending, body, status] of [...idle, ...others]) {
          const rest = path.replace("*", "") + ending;
          const forms: [string, Record<string, string>?][] = [[rest], [rest, { "Idempotency-Key": `k${count++}` }]];
          if (row.takesIdempotencyKey) forms.push([`once/${rest}${rest.includes("?") ? "&" : "?"}${once(count++)}`]);
          for (const [target, headers] of forms) {
            const index = state.lastIndex;
            const reply = await agent.fetch(row.method, `/v1/${target}`, body, { "X-Consul-Token": token, ...headers });
            const what = `${row.method} ${target} ${JSON.stringify(body)}: ${reply.status} ${reply.text.trim()}`;
            if (state.lastIndex !== index) faults.push(`an entry for ${what}`);
            if (rules !== READS_ALL && reply.status !== (status ?? reply.status)) faults.push(`not ${status}: ${what}`);
            if (path === "catalog/register" && target.startsWith("once/") && reply.status === 200)
              assert.equal(reply.header("x-proconsul-idempotency"), "honoured");
          }
        }
      }
      assert.deepEqual(faults, []);
      assert.equal([...state.rowsOf("idempotencyKeys")].length, 1);
    }));

test("a repeat of an unchanged registration by the node's owner does not bring back a node that has gone", () =>
  FilledDatacenter.use(async (dc) => {
    const token = await dc.token("node:hush:write");
    const line = `PUT once/catalog/register?once-key=k&once-start=${dc.agent.platform.wall()}`;
    assert.equal((await dc.ask(token, line, UNCHANGED)).header("x-proconsul-idempotency"), "honoured");
    await dc.must("PUT catalog/deregister", NODE);
    assert.equal((await dc.ask(token, line, UNCHANGED)).header("idempotent-replayed"), "true");
    assert.equal((await dc.must("GET catalog/node/hush")).json(), null);
  }));
